#include "coordinator/tasks/task_timers.h"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"

namespace waggle::coord {
namespace {

// A smaller difference between the clocks is noise.
constexpr std::int64_t kClockStepMillis = 500;

}  // namespace

Instant TaskTimers::next_wake() const {
  return std::min(by_deadline_.empty() ? Instant::never() : by_deadline_.begin()->first,
                  reserved_slots_.empty() ? Instant::never() : reserved_slots_.begin()->first);
}

Instant TaskTimers::start_time(const Task& task, std::int64_t backoff_max) const {
  const std::int64_t backoff = std::min(task.retry_wall_millis - step_.wall_millis(), backoff_max);
  return ready_at(step_.now(),
                  std::max(backoff, task.not_before_wall_millis - step_.wall_millis()));
}

// A clock that is set back delays a start time, but does not lengthen a backoff.
void TaskTimers::follow_wall_clock() {
  const std::int64_t offset = step_.wall_millis() - step_.now().millis;
  if (std::abs(offset - wall_offset_millis_) < kClockStepMillis) return;
  wall_offset_millis_ = offset;
  for (const auto& window : queue_.starts()) groups_.store_starts(window);
  if (!queue_.starts().empty()) ledger_.tables().hasten();
  reschedule();
}

void TaskTimers::reschedule() {
  queue_.reschedule([this](const std::string& id, Instant before) {
    // A time that has come is left to promote(), which service_.next_wake() then asks for.
    return std::max(start_time(table_.active().at(id), (before - step_.now()).count), step_.now());
  });
}

void TaskTimers::await_expiry(const Task& task) {
  if (task.expires_wall_millis > 0) expiries_.emplace(task.expires_wall_millis, task.id);
}

void TaskTimers::cancel_expiry(const Task& task) {
  expiries_.erase({task.expires_wall_millis, task.id});
}

// A running task leaves the set, and returns to it when its claim ends.
void TaskTimers::expire_tasks() {
  while (!expiries_.empty() && expiries_.begin()->first <= step_.wall_millis() &&
         step_.may_delete()) {
    Task& task = table_.active().at(expiries_.extract(expiries_.begin()).value().second);
    const TaskQueue::Slot& slot = queue_.slots().at(task.id);
    if (slot.held) continue;
    const AgentId by(kCoordinatorName);
    note_attempt(task.failures, {by, step_.wall_millis(), "it expired before it could start"});
    table_.mark_dead(task, by, slot.stopped_at);
    ledger_.commit({table_.task_change(task)});
  }
}

void TaskTimers::set_deadline(const std::string& id, Instant at) {
  if (const auto before = deadlines_.extract(id)) by_deadline_.erase({before.mapped(), id});
  if (at == Instant::never()) return;
  deadlines_.emplace(id, at);
  by_deadline_.emplace(at, id);
}

Instant TaskTimers::deadline_of(const std::string& id) const {
  const auto found = deadlines_.find(id);
  return found != deadlines_.end() ? found->second : Instant::never();
}

std::optional<std::string> TaskTimers::past_deadline() const {
  if (by_deadline_.empty() || by_deadline_.begin()->first > step_.now()) return std::nullopt;
  return by_deadline_.begin()->second;
}

void TaskTimers::postpone_deadlines(Millis duration) {
  for (const auto& [id, at] : std::map(deadlines_)) set_deadline(id, at + duration);
}

bool TaskTimers::is_overdue(const Claim& claim) const {
  const auto task = table_.active().find(task_id_of(claim.pattern));
  return claim.started_wall_millis != 0 && task != table_.active().end() &&
         task->second.deadline_millis > 0 &&
         step_.wall_millis() >= claim.started_wall_millis + task->second.deadline_millis;
}

std::int64_t TaskTimers::stop_millis_left(const Task& task) const {
  if (task.failures.empty() || task.failures.back().why != kDeadlinePassed) return 0;
  const std::int64_t since = step_.wall_millis() - task.failures.back().wall_millis;
  // The clock may have been set back a little.
  if (std::abs(since) >= limits::kTaskStopMillis) return 0;
  return limits::kTaskStopMillis - std::max<std::int64_t>(since, 0);
}

void TaskTimers::reserve_slot(const Task& task, Instant until) {
  // Its own retry waits too, even if the wall clock is set forward.
  queue_.wait_for_stop(task.id, task.id, until);
  if (task.group.empty()) return;
  // No task can have this id.
  const std::string id = fmt::format("/stopping/{}", ++reservations_);
  queue_.add({id, {}, 0, task.added, {}, task.group, task.concurrency}, Instant{0});
  queue_.hold(id);
  reserved_slots_.emplace(until, id);
}

void TaskTimers::free_reserved_slots() {
  while (!reserved_slots_.empty() && reserved_slots_.begin()->first <= step_.now())
    queue_.finish(reserved_slots_.extract(reserved_slots_.begin()).value().second, false);
}

void TaskTimers::clear() {
  expiries_.clear();
  deadlines_.clear();
  by_deadline_.clear();
  reserved_slots_.clear();
}

}  // namespace waggle::coord
