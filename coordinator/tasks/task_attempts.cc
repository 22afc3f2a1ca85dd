#include "coordinator/tasks/task_attempts.h"

#include <algorithm>
#include <utility>

#include "base/json/json_document.h"
#include "coordinator/admission/access_control.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kAwaitRoomMillisMin = 1'000;
constexpr std::int64_t kAwaitRoomMillisMax = 3'600'000;
constexpr Millis kRetryWithRoomDelay{60'000};
// After this time a failure counts, so that a task that can never succeed ends.
constexpr std::int64_t kUncountedFailuresMillis = 86'400'000;
constexpr std::int64_t kThrottleMillis = 1'000;  // at least, if the worker names no time
// Providers count per minute, and a longer wait would let one task stall its group.
constexpr std::int64_t kDoubledThrottleMillisMax = 60'000;

// A delay that the worker names is kept, unless it is next to none. Any other doubles.
std::int64_t throttle_millis(const Task& task, std::optional<std::int64_t> named,
                             std::uint32_t repeats) {
  if (named >= limits::kThrottleMillisMin) return *named;
  const std::int64_t first =
      named ? limits::kThrottleMillisMin : std::max(backoff_of(task), kThrottleMillis);
  return std::max(first, std::min(first << std::min(repeats, 16U), kDoubledThrottleMillisMax));
}

}  // namespace

AgentId TaskAttempts::worker_name(const AgentId& agent, const Claim& claim) {
  return is_anonymous(agent) && !claim.label.empty() ? AgentId(claim.label) : actor_name(agent);
}

TaskFailure TaskAttempts::attempt_of(const Claim& claim, const AgentId& agent) const {
  return {.by = worker_name(agent, claim),
          .wall_millis = step_.wall_millis(),
          .why = {},
          .token = claim.token,
          .started_wall_millis = claim.started_wall_millis};
}

bool TaskAttempts::note_stop(Task& task, const Claim& claim, const char* outcome) const {
  if (claim.prefetched) return false;
  TaskFailure stop = attempt_of(claim, claim.holder.agent);
  stop.why = outcome;
  stop.lost = stop.why == to_text(AttemptEnd::kLost);
  note_attempt(task.stops, std::move(stop));
  return true;
}

void TaskAttempts::complete(Task& task, const TaskFailure& attempt, std::optional<Json> result,
                            std::vector<Change>& changes) {
  const std::string id = task.id;
  task.reported_under = attempt.token;
  task.started_wall_millis = attempt.started_wall_millis;
  task.result = std::move(result);
  task.retry_wall_millis = task.retry_after_millis = 0;
  finish(id, TaskState::kDone, attempt.by, changes);
  queue_.finish(id, true);
}

void TaskAttempts::report_failure(const Session& session, const Claim& claim, TaskReport report,
                                  std::vector<Change>& changes) {
  Task& task = table_.active().find(task_id_of(claim.pattern))->second;
  task.reported_under = claim.token;
  fail_attempt(task, attempt_of(claim, actor_of(session)), std::move(report), changes);
  changes.push_back(claims_.ended_record(claim, "the attempt failed"));
}

void TaskAttempts::end_unreported(const Claim& claim, const std::string& given_failure,
                                  std::vector<Change>& changes) {
  const std::string id(task_id_of(claim.pattern));
  const auto found = table_.active().find(id);
  if (found == table_.active().end()) return;
  const std::string failure =
      given_failure.empty() && timers_.is_overdue(claim) ? kDeadlinePassed : given_failure;
  const std::int64_t stop_millis = failure == kDeadlinePassed ? limits::kTaskStopMillis : 0;
  if (stop_millis > 0) timers_.reserve_slot(found->second, step_.now() + Millis{stop_millis});
  // A waiter that never renewed may have died before the assignment, so it costs no attempt.
  const bool unconfirmed = unconfirmed_.erase(id) > 0;
  if (claim.prefetched && !failure.empty()) lost_prefetched_.insert(id);
  if (failure.empty() || unconfirmed || claim.prefetched) {
    timers_.set_deadline(id, Instant::never());
    queue_.give_back(id, ready_at(step_.now(), stop_millis));
    if (note_stop(found->second, claim, failure.empty() ? "given back" : "lost"))
      changes.push_back(table_.task_change(found->second));
  } else {
    TaskReport report;
    report.why = failure;
    TaskFailure attempt = attempt_of(claim, claim.holder.agent);
    attempt.lost = stop_millis == 0;
    fail_attempt(found->second, std::move(attempt), std::move(report), changes, stop_millis);
  }
}

void TaskAttempts::finish(const std::string& id, TaskState state, const AgentId& by,
                          std::vector<Change>& changes) {
  const Task task = table_.mark_ended(id, state, by);
  changes.push_back(table_.task_change(task));
  timers_.cancel_expiry(task);
  timers_.set_deadline(task.id, Instant::never());
  unconfirmed_.erase(task.id);
  lost_prefetched_.erase(task.id);
  without_room_since_.erase(task.id);
  EndedTasks::Ended ended = retention_.describe_ended(task, changes.back());
  if (ended.unread) ledger_.capacity().note_task_data();
  table_.ended().add(std::move(ended));
  table_.release_dependencies(task);
}

void TaskAttempts::fail_attempt(Task& task, TaskFailure attempt, TaskReport report,
                                std::vector<Change>& changes, std::int64_t min_delay_millis) {
  const AgentId by = attempt.by;
  const std::int64_t room_millis =
      report.retry && !report.throttled && task.retries > 0 ? await_room(task.id) : 0;
  const std::uint32_t repeats =
      report.throttled && task.was_throttled() ? task.failures.back().repeats + 1 : 0;
  if (report.throttled) {
    const std::int64_t millis = throttle_millis(task, report.retry_after_millis, repeats);
    // It keeps its place in the queue, and starts when its group does.
    report.retry_after_millis =
        groups_.throttle_group(task.group, millis, by, changes) ? 0 : millis;
  } else if (room_millis == 0) {
    ++task.attempts;
    without_room_since_.erase(task.id);
  }
  // A run of throttled attempts is one entry, so that it does not displace the real failures.
  if (repeats > 0) task.failures.pop_back();
  if (!task.failures.empty()) task.failures.back().output.clear();
  attempt.why = std::move(report.why);
  attempt.output = std::move(report.output);
  attempt.throttled = report.throttled;
  attempt.repeats = repeats;
  note_attempt(task.failures, std::move(attempt));
  unconfirmed_.erase(task.id);
  timers_.set_deadline(task.id, Instant::never());
  task.retry_after_millis = std::max(report.retry_after_millis.value_or(0), min_delay_millis);
  if (!report.retry || task.attempts > task.retries) {
    table_.mark_dead(task, by, ready_at(step_.now(), min_delay_millis));
  } else {
    const std::int64_t backoff =
        std::max(report.retry_after_millis.value_or(backoff_of(task)), min_delay_millis);
    task.retry_wall_millis = backoff > 0 ? step_.wall_millis() + backoff : 0;
    queue_.give_back(task.id, ready_at(step_.now(), std::max(backoff, room_millis)));
    if (report.throttled && backoff > 0) throttled_.insert(task.id);
    step_.count(report.throttled ? "tasks_throttled" : "tasks_failed");
  }
  changes.push_back(table_.task_change(task));
}

// The delay doubles, so that workers get past these tasks to those that free room.
std::int64_t TaskAttempts::await_room(const std::string& id) {
  if (!ledger_.capacity().attempts_without_room().contains(task_key(id).value())) return 0;
  const Millis waited = step_.now() - without_room_since_.emplace(id, step_.now()).first->second;
  if (waited.count >= kUncountedFailuresMillis) return 0;
  retry_with_room_at_ = step_.now() + kRetryWithRoomDelay;
  return std::clamp(waited.count, kAwaitRoomMillisMin, kAwaitRoomMillisMax);
}

bool TaskAttempts::waits_alone(const std::string& id) const {
  const auto found = table_.active().find(id);
  if (found == table_.active().end()) return false;
  const Task& task = found->second;
  return task.state == TaskState::kOpen && task.was_throttled() &&
         task.retry_wall_millis > step_.wall_millis();
}

void TaskAttempts::sweep() {
  std::erase_if(throttled_, [this](const std::string& id) { return !waits_alone(id); });
  ledger_.capacity().forget_past_shortage();
  if (retry_with_room_at_ <= step_.now() && !ledger_.capacity().is_short()) {
    retry_with_room_at_ = Instant::never();
    timers_.reschedule();
  }
}

void TaskAttempts::clear() {
  unconfirmed_.clear();
  lost_prefetched_.clear();
  without_room_since_.clear();
  ledger_.capacity().attempts_without_room().clear();
}

}  // namespace waggle::coord
