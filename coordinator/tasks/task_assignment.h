#pragma once

// Assigns ready tasks to workers, and follows the claims by which they hold them.

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/admission/write_rules.h"
#include "coordinator/claims/claim_service.h"
#include "coordinator/services/restores.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_attempts.h"
#include "coordinator/tasks/task_cancellation.h"
#include "coordinator/tasks/task_groups.h"
#include "coordinator/tasks/task_table.h"
#include "coordinator/tasks/task_timers.h"

namespace waggle::coord {

class TaskAssignment final : public ClaimDelegate {
 public:
  TaskAssignment(StepContext& step, Ledger& ledger, const WriteRules& rules, ClaimService& claims,
                 const Restores& restores, TaskTable& table, TaskGroups& groups, TaskTimers& timers,
                 TaskAttempts& attempts, TaskCancellation& cancellation)
      : step_(step),
        ledger_(ledger),
        rules_(rules),
        claims_(claims),
        restores_(restores),
        table_(table),
        queue_(table.queue()),
        groups_(groups),
        timers_(timers),
        attempts_(attempts),
        cancellation_(cancellation) {}

  void restore(const Claim& claim) {
    if (claim.asked) assignments_[{claim.holder, claim.asked}] = task_id_of(claim.pattern);
  }
  void clear() { assignments_.clear(); }

  WaitingWorkers& waiters() override { return queue_.line(); }
  ClaimResult take(const Session& session, const ClaimRequest& request) override;
  // Keeps the session's requests in line, and returns HeartbeatAck::waiting.
  [[nodiscard]] std::vector<RequestId> on_heartbeat(const Session& session);
  void on_claim_renewed(const Claim& claim) override;
  void on_claim_ending(const Claim& claim, const std::string& failure,
                       std::vector<Change>& changes) override;
  void on_claim_handed_over(const Claim& claim) override;
  void on_claim_dropped(const Claim& claim) override;
  void serve_waiters() override;

 private:
  // An error while no task can be assigned to any worker.
  [[nodiscard]] std::optional<ClaimResult> assignment_refusal() const;
  // True if there is no room to start new work, but there is for the trees that have started.
  [[nodiscard]] bool continues_trees(const ClaimResult& refusal) const;
  // `obstacle` is the reason why a task that is ready for the worker was not assigned.
  [[nodiscard]] ClaimResult wait_in_line(const Session& worker, WaitingClaim wanted,
                                         const std::optional<ClaimResult>& obstacle);
  // Holds the next task in the queue for the worker, unless that task must not be prefetched.
  [[nodiscard]] std::optional<PrefetchedTask> prefetch(const Session& worker,
                                                       const WaitingClaim& wanted);
  // Refuses a worker that could not report on the task.
  [[nodiscard]] ClaimResult assign(const Session& worker, const WaitingClaim& wanted,
                                   const std::string& id, std::size_t count = 1);
  // Of a dependency of an "always" task; see DependencyOutcome and dead_dependency().
  [[nodiscard]] Json outcome_for(const Session& worker, const std::string& id, bool tree,
                                 std::map<std::string, std::string>& known) const;
  [[nodiscard]] ClaimResult attach_document(const Session& worker, ClaimResult taken) const;
  // Replaces the answer's text if a pause or a rate keeps a ready task from the worker.
  void explain_held_back(const WaitingClaim& wanted, ClaimResult& answer);

  StepContext& step_;
  Ledger& ledger_;
  const WriteRules& rules_;
  ClaimService& claims_;
  const Restores& restores_;
  TaskTable& table_;
  TaskQueue& queue_;
  TaskGroups& groups_;
  TaskTimers& timers_;
  TaskAttempts& attempts_;
  TaskCancellation& cancellation_;
  // The task that each request was given, so that a retry gets the same one.
  std::map<std::pair<Claimant, RequestId>, std::string> assignments_;
};

}  // namespace waggle::coord
