#pragma once

// Cancels a task with its descendants, and on request the tasks that depend on them. Purges an
// ended one.

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_access.h"
#include "coordinator/tasks/task_attempts.h"
#include "coordinator/tasks/task_retention.h"
#include "coordinator/tasks/task_table.h"
#include "coordinator/tasks/task_timers.h"

namespace waggle::coord {

class TaskCancellation {
 public:
  TaskCancellation(StepContext& step, Ledger& ledger, ClaimService& claims, TaskTable& table,
                   const TaskAccess& access, TaskRetention& retention, TaskTimers& timers,
                   TaskAttempts& attempts)
      : step_(step),
        ledger_(ledger),
        claims_(claims),
        table_(table),
        queue_(table.queue()),
        access_(access),
        retention_(retention),
        timers_(timers),
        attempts_(attempts) {}

  // When cancel_next_slice() is due.
  [[nodiscard]] Instant next_wake() const {
    return cancelling_.empty() ? Instant::never() : next_slice_at_;
  }
  [[nodiscard]] bool is_stopping(const std::string& id) const { return stopping_.contains(id); }
  void clear() {
    cancelling_.clear();
    stopping_.clear();
  }

  [[nodiscard]] Outcome cancel(const Session& session, const Entry& entry, const std::string& id,
                               const Author& author);
  void cancel_next_slice();
  // For the restored tasks of cancelled trees.
  void resume_cancellation(std::vector<std::string> ids);
  // Cancels those of the tasks that no worker holds and no task depends on, as far as one
  // cancellation may, and returns them. Commits.
  std::vector<std::string> cancel_waiting(std::vector<std::string> ids, const AgentId& by);
  // For purges that are repeated after a restore. Their dependents had ended before the first ones,
  // and must not run again without them.
  void cancel_dependents_of(const std::vector<Key>& purged);
  // Deletes an ended task with its history, which may have outlasted the task itself.
  [[nodiscard]] Outcome purge(const Session& session, const Entry& entry, const std::string& id,
                              const Author& author);
  void note_cancelled(const Task& task);
  // Keeps a cancelled task, which is held in the queue, there until its stopping claim ends.
  void await_stop(const std::string& id);
  // The stopping claim on the task has ended.
  void on_stopped(const std::string& id);

 private:
  struct CancelledSlice {
    std::vector<std::string> ids;
    AgentId by;
  };

  // Those of the task, its descendants and their joins. REQUIRES: there is one.
  [[nodiscard]] std::set<std::string> slots_of_tree(const std::string& id);
  // Like cancel_all(), for a task with its descendants and the dependents of all these.
  [[nodiscard]] std::vector<Change> cancel_tree(const std::string& id,
                                                std::vector<std::string> dependents,
                                                const AgentId& by);
  [[nodiscard]] std::optional<Outcome> check_dependents(
      const Session& session, const Entry& entry, const std::set<std::string>& tree,
      const std::vector<std::string>& dependents) const;
  // Returns the last of the changes, and commits the others. A task that is not halted must come
  // before those that it waits for.
  [[nodiscard]] std::vector<Change> cancel_all(const std::vector<std::string>& ids,
                                               const AgentId& by);
  // Returns the running tasks and the first slice of the others. The rest go to cancelling_.
  [[nodiscard]] std::vector<std::string> slice(std::vector<std::string> ids, const AgentId& by);
  // All other tasks that could never start without these slots. Each comes before those that it
  // waits for. The search stops beyond limits::kCancelledDependents.
  [[nodiscard]] std::vector<std::string> dependents_of(const std::set<std::string>& ids) const;
  void cancel_one(const std::string& id, const AgentId& by, std::vector<Change>& changes);

  StepContext& step_;
  Ledger& ledger_;
  ClaimService& claims_;
  TaskTable& table_;
  TaskQueue& queue_;
  const TaskAccess& access_;
  TaskRetention& retention_;
  TaskTimers& timers_;
  TaskAttempts& attempts_;
  std::deque<CancelledSlice> cancelling_;  // halted tasks whose records are still to be rewritten
  Instant next_slice_at_{0};
  std::set<std::string> stopping_;  // see await_stop()
};

}  // namespace waggle::coord
