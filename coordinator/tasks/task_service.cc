#include "coordinator/tasks/task_service.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"

namespace waggle::coord {
namespace {

// After a restart, a worker has this long to report even if its deadline has passed.
constexpr std::int64_t kDeadlineGraceMillis = 5'000;

}  // namespace

void TaskService::restore() {
  timers_.restore();
  groups_.restore();
  std::vector<std::pair<Revision, EndedTasks::Ended>> ended;
  std::map<Revision, Task> tasks;  // those that anything beyond their retention depends on
  for (const Key& key : ledger_.state().keys_after(kTaskKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    const std::optional<Register> document = register_of(record.get());
    if (!document || task_id_of(key.value()).contains('/')) continue;
    Result<Task> task = recover_task(task_id_of(key.value()), document->bytes);
    if (!task) {
      step_.count("tasks_unreadable");
      continue;
    }
    const Revision added = task->added;
    table_.note_kept(*task);
    if (task->state == TaskState::kDone || task->state == TaskState::kCancelled)
      ended.emplace_back(record->version, retention_.describe_ended(*task, {key, record}));
    task->body = task->result = std::nullopt;
    if (task->state != TaskState::kDone || !task->parent.empty() || task->tree_cancelled ||
        task->deleted_tasks > 0)
      tasks.emplace(added, *std::move(task));
  }
  // A task's parent and its dependencies were added before it. Any other of their ids was reused.
  for (auto& [added, task] : tasks) {
    table_.join_tree(task);
    if (task.state != TaskState::kCancelled) continue;
    std::erase_if(task.after, [&](const std::string& other) {
      const Revision other_added = table_.added_at(other);
      return !other_added || other_added > added;
    });
    cancellation_.note_cancelled(task);
  }
  std::ranges::stable_sort(ended, {}, [](const auto& one) { return one.first; });
  for (auto& [version, task] : ended) {
    if (TaskNode* const node = table_.trees().find(task.id))
      task.wall_millis = node->root().last_end_wall_millis;
    table_.ended().add(std::move(task));
  }
  std::erase_if(tasks, [this](const auto& one) {
    const Task& task = one.second;
    const Claim* const claim = claims_.table().find(task_key(task.id).value());
    return task.state == TaskState::kDone ||
           (task.state == TaskState::kCancelled && (claim == nullptr || !claim->stopping));
  });
  for (const auto& [added, task] : tasks)
    if (!task.parent.empty()) table_.open_join(*table_.trees().find(task.parent));
  std::vector<std::string> cancelled;
  for (auto& [added, task] : tasks) {
    if (task.state != TaskState::kCancelled && table_.is_in_cancelled_tree(task.id))
      cancelled.push_back(task.id);
    restore_open(std::move(task));
  }
  cancellation_.resume_cancellation(std::move(cancelled));
  on_space_changed();
}

void TaskService::restore_open(Task task) {
  if (task.state == TaskState::kCancelled) {
    task.after = task.after_tree = {};
    table_.enqueue(task, Instant{0});
    queue_.hold(task.id);
    cancellation_.await_stop(task.id);
    if (task.deadline_millis > 0)
      timers_.set_deadline(task.id,
                           step_.now() + Millis{task.deadline_millis + limits::kTaskStopMillis});
    return;
  }
  std::erase_if(task.after_tree,
                [this](const std::string& id) { return table_.node_of(id) == nullptr; });
  table_.enqueue(task,
                 timers_.start_time(task, std::max(backoff_of(task), task.retry_after_millis)));
  const Claim* claim = claims_.table().find(task_key(task.id).value());
  const std::int64_t stop_millis = timers_.stop_millis_left(task);
  if (claim != nullptr && task.state == TaskState::kOpen) {
    queue_.hold(task.id);
    assignment_.restore(*claim);
    if (const std::int64_t deadline = task.deadline_millis; deadline > 0) {
      const std::int64_t rest = claim->started_wall_millis + deadline - step_.wall_millis();
      timers_.set_deadline(
          task.id, step_.now() + Millis{std::min(std::max(rest, kDeadlineGraceMillis), deadline)});
    }
  } else if (task.state == TaskState::kDead) {
    queue_.set_aside(task.id, ready_at(step_.now(), stop_millis));
  }
  if (stop_millis > 0) timers_.reserve_slot(task, step_.now() + Millis{stop_millis});
  attempts_.restore(task);
  timers_.await_expiry(table_.remember(std::move(task)));
}

// A worker that gives up because its report cannot be stored has not failed.
void TaskService::on_space_changed() {
  if (step_.may_delete()) return;
  for (const Claim* claim : claims_.table().all())
    if (is_task_key(claim->pattern) && !claim->stopping)
      attempts_.await_confirmation(std::string(task_id_of(claim->pattern)));
}

Instant TaskService::next_wake() const {
  if (!step_.may_delete()) return Instant::never();
  return std::min({queue_.next_wake(), cancellation_.next_wake(), timers_.next_wake()});
}

void TaskService::tick() {
  if (next_wake() > step_.now()) return;
  while (const std::optional<std::string> id = timers_.past_deadline()) {
    if (!cancellation_.is_stopping(*id)) step_.count("tasks_past_deadline");
    claims_.revoke(task_key(*id).value(), kDeadlinePassed);
  }
  timers_.free_reserved_slots();
  if (cancellation_.next_wake() <= step_.now()) cancellation_.cancel_next_slice();
  assignment_.serve_waiters();
}

void TaskService::sweep() {
  timers_.follow_wall_clock();
  timers_.expire_tasks();
  retention_.evict_ended();
  groups_.forget_old_starts();
  if (step_.may_delete()) groups_.end_pauses();
  attempts_.sweep();
  if (queue_.line().size() > 0) assignment_.serve_waiters();  // assignment may have been paused
}

void TaskService::on_stall(Millis duration) {
  queue_.line().give_time(duration);
  timers_.postpone_deadlines(duration);
}

void TaskService::on_clear() {
  table_.clear();
  groups_.clear();
  timers_.clear();
  attempts_.clear();
  cancellation_.clear();
  assignment_.clear();
}

}  // namespace waggle::coord
