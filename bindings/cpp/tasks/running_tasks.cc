#include "bindings/cpp/tasks/running_tasks.h"

#include "protocol/calls/claim_end.h"

namespace waggle {
namespace {

constexpr std::size_t kRecentLossesMax = 64;

TaskOutcome outcome_of_loss(std::string_view text) {
  const ClaimEndCause cause = claim_end_cause(text);
  if (cause == ClaimEndCause::kCancelled) return TaskOutcome::kCancelled;
  return cause == ClaimEndCause::kDeadline ? TaskOutcome::kTimedOut : TaskOutcome::kLost;
}

}  // namespace

std::stop_source RunningTasks::add(const std::string& id, std::uint64_t token) {
  const MutexLock lock(mutex_);
  for (auto& [earlier, state] : by_token_)
    if (state.id == id) state.superseded = true;
  State& state = by_token_[token] = {.id = id};
  for (const auto& [lost, outcome] : recent_losses_)
    if (lost == token) state.ended = outcome;
  if (state.ended) state.stop.request_stop();
  return state.stop;
}

RunningTasks::State RunningTasks::state(std::uint64_t token) const {
  const MutexLock lock(mutex_);
  return by_token_.at(token);
}

std::stop_token RunningTasks::stop_token(std::uint64_t token) const {
  const MutexLock lock(mutex_);
  const auto found = by_token_.find(token);
  return found != by_token_.end() ? found->second.stop.get_token() : std::stop_token();
}

void RunningTasks::remove(std::uint64_t token) {
  const MutexLock lock(mutex_);
  by_token_.erase(token);
}

void RunningTasks::note_report(std::string_view id, TaskOutcome outcome) {
  const MutexLock lock(mutex_);
  for (auto& [token, state] : by_token_)
    if (state.id == id && !state.superseded && !state.reported) state.reported = outcome;
}

bool RunningTasks::note_loss(std::uint64_t token, std::string_view text) {
  MutexLock lock(mutex_);
  const TaskOutcome outcome = outcome_of_loss(text);
  const auto found = by_token_.find(token);
  if (found == by_token_.end()) {
    if (recent_losses_.size() >= kRecentLossesMax) recent_losses_.pop_front();
    recent_losses_.emplace_back(token, outcome);
    return false;
  }
  found->second.ended = outcome;
  std::stop_source stop = found->second.stop;
  lock.unlock();  // the application's stop callbacks run now
  stop.request_stop();
  return true;
}

}  // namespace waggle
