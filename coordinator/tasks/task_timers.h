#pragma once

// The times of tasks: when they may start, when they expire, and the deadlines of their attempts.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_groups.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

class TaskTimers {
 public:
  TaskTimers(StepContext& step, Ledger& ledger, TaskTable& table, TaskGroups& groups)
      : step_(step), ledger_(ledger), table_(table), queue_(table.queue()), groups_(groups) {}

  void restore() { wall_offset_millis_ = step_.wall_millis() - step_.now().millis; }
  [[nodiscard]] Instant next_wake() const;
  // When the task may start, if its backoff has at most `backoff_max` left.
  [[nodiscard]] Instant start_time(const Task& task, std::int64_t backoff_max) const;
  // Moves the start times in the queue if the wall clock was set, or the machine has slept.
  void follow_wall_clock();
  void reschedule();
  void await_expiry(const Task& task);
  void cancel_expiry(const Task& task);
  // Marks the tasks as dead that have expired and are not running. Commits.
  void expire_tasks();
  void set_deadline(const std::string& id, Instant at);  // never: removes it
  // Never if the task has none.
  [[nodiscard]] Instant deadline_of(const std::string& id) const;
  // The task whose deadline has passed first, until that deadline is removed.
  [[nodiscard]] std::optional<std::string> past_deadline() const;
  void postpone_deadlines(Millis duration);
  // A restart or a stall postpones the deadline here, but the worker stops by its own clock.
  [[nodiscard]] bool is_overdue(const Claim& claim) const;
  // How much longer an attempt that has missed its deadline may run.
  [[nodiscard]] std::int64_t stop_millis_left(const Task& task) const;
  // Keeps a place in the task's group occupied while a timed-out attempt is being stopped.
  void reserve_slot(const Task& task, Instant until);
  void free_reserved_slots();
  void clear();

 private:
  StepContext& step_;
  Ledger& ledger_;
  TaskTable& table_;
  TaskQueue& queue_;
  TaskGroups& groups_;
  std::int64_t wall_offset_millis_ = 0;  // from the monotonic clock, as the queue assumes it
  std::set<std::pair<std::int64_t, std::string>> expiries_;  // of active tasks, by the wall clock
  std::map<std::string, Instant> deadlines_;                 // of running attempts
  std::set<std::pair<Instant, std::string>> by_deadline_;
  // Held placeholders in the queue, by the time of their removal; see reserve_slot().
  std::set<std::pair<Instant, std::string>> reserved_slots_;
  std::uint64_t reservations_ = 0;
};

}  // namespace waggle::coord
