#pragma once

// The task queue. A task is a JSON record under "~task/": writing it adds the task or reports on
// it, deleting it cancels the task, and claiming its key assigns it to a worker. This class
// connects the parts that work on a TaskTable, rebuilds their state, and drives their timers.

#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_table.h"
#include "coordinator/tasks/task_writes.h"

namespace waggle::coord {

class TaskService final : public SwarmService {
 public:
  TaskService(StepContext& step, Ledger& ledger, const WriteRules& rules, ClaimService& claims,
              const Restores& restores, TaskTable& table)
      : step_(step),
        ledger_(ledger),
        claims_(claims),
        table_(table),
        queue_(table.queue()),
        access_(ledger, claims, table),
        retention_(step, ledger, table),
        groups_(step, ledger, table),
        timers_(step, ledger, table, groups_),
        attempts_(step, ledger, claims, table, retention_, groups_, timers_),
        cancellation_(step, ledger, claims, table, access_, retention_, timers_, attempts_),
        assignment_(step, ledger, rules, claims, restores, table, groups_, timers_, attempts_,
                    cancellation_),
        writes_(step, ledger, rules, claims, table, access_, retention_, groups_, timers_,
                attempts_, cancellation_, assignment_) {}

  [[nodiscard]] TaskWrites& writes() { return writes_; }
  [[nodiscard]] TaskAssignment& assignment() { return assignment_; }
  [[nodiscard]] TaskCancellation& cancellation() { return cancellation_; }

  void check_invariants() const override { queue_.check_invariants(); }
  // Claims must be restored first.
  void restore() override;
  void on_space_changed() override;
  Instant next_wake() const override;
  void tick() override;
  void sweep() override;
  void on_stall(Millis duration) override;
  void on_clear() override;

 private:
  void restore_open(Task task);

  StepContext& step_;
  Ledger& ledger_;
  ClaimService& claims_;
  TaskTable& table_;
  TaskQueue& queue_;
  TaskAccess access_;
  TaskRetention retention_;
  TaskGroups groups_;
  TaskTimers timers_;
  TaskAttempts attempts_;
  TaskCancellation cancellation_;
  TaskAssignment assignment_;
  TaskWrites writes_;
};

}  // namespace waggle::coord
