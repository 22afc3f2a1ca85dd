// Ends the tasks that have not started by their expiry. A running attempt may finish.

#include "coordinator/tasks/task_service.h"

namespace waggle::coord {

void TaskService::await_expiry(const Task& task) {
  if (task.expires_wall_millis > 0) expiries_.emplace(task.expires_wall_millis, task.id);
}

// A running task leaves the set, and returns to it when its claim ends.
void TaskService::expire_tasks() {
  while (!expiries_.empty() && expiries_.begin()->first <= step_.wall_millis() &&
         step_.may_delete()) {
    Task& task = active_.at(expiries_.extract(expiries_.begin()).value().second);
    const TaskQueue::Slot& slot = queue_.slots().at(task.id);
    if (slot.held) continue;
    const AgentId by(kCoordinatorName);
    note_attempt(task.failures, {by, step_.wall_millis(), "it expired before it could start"});
    mark_dead(task, by, slot.stopped_at);
    ledger_.commit({task_change(task)});
  }
}

}  // namespace waggle::coord
