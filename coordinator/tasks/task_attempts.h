#pragma once

// Ends attempts, and decides which of them count as failures and when their tasks are retried.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_groups.h"
#include "coordinator/tasks/task_retention.h"
#include "coordinator/tasks/task_table.h"
#include "coordinator/tasks/task_timers.h"

namespace waggle::coord {

class TaskAttempts {
 public:
  TaskAttempts(StepContext& step, Ledger& ledger, ClaimService& claims, TaskTable& table,
               TaskRetention& retention, TaskGroups& groups, TaskTimers& timers)
      : step_(step),
        ledger_(ledger),
        claims_(claims),
        table_(table),
        queue_(table.queue()),
        retention_(retention),
        groups_(groups),
        timers_(timers) {}

  // Until confirm(), losing the task's claim costs no attempt.
  void await_confirmation(const std::string& id) { unconfirmed_.insert(id); }
  void confirm(const std::string& id) { unconfirmed_.erase(id); }
  // True if a worker was lost while it held the task as a prefetched one.
  [[nodiscard]] bool was_lost_prefetched(const std::string& id) const {
    return lost_prefetched_.contains(id);
  }
  // The tasks that may still wait alone; see waits_alone().
  [[nodiscard]] const std::set<std::string>& throttled() const { return throttled_; }
  void restore(const Task& task) {
    if (task.was_throttled()) throttled_.insert(task.id);
  }

  // The entry for an attempt that ends now, without its cause.
  [[nodiscard]] TaskFailure attempt_of(const Claim& claim, const AgentId& agent) const;
  // Records a run that ends without a report or a failure. False if the task had not started.
  bool note_stop(Task& task, const Claim& claim, const char* outcome) const;
  // These two leave the changes to be committed.
  void complete(Task& task, const TaskFailure& attempt, std::optional<Json> result,
                std::vector<Change>& changes);
  void report_failure(const Session& session, const Claim& claim, TaskReport report,
                      std::vector<Change>& changes);
  // For a claim that ends without a report; see ClaimDelegate::on_claim_ending().
  void end_unreported(const Claim& claim, const std::string& given_failure,
                      std::vector<Change>& changes);
  // Ends an active task, but leaves it in the queue.
  void finish(const std::string& id, TaskState state, const AgentId& by,
              std::vector<Change>& changes);
  // Whether the task waits for the delay of a throttled attempt, apart from its group.
  [[nodiscard]] bool waits_alone(const std::string& id) const;
  // Ends the delays for lack of room once there is room.
  void sweep();
  void clear();

 private:
  // An anonymous worker is named by the label of its claim.
  [[nodiscard]] static AgentId worker_name(const AgentId& agent, const Claim& claim);
  // Schedules a retry, or marks the task as dead. The task must be held in the queue.
  void fail_attempt(Task& task, TaskFailure attempt, TaskReport report,
                    std::vector<Change>& changes, std::int64_t min_delay_millis = 0);
  // The delay of the retry if the attempt may have failed for lack of room, or else 0.
  [[nodiscard]] std::int64_t await_room(const std::string& id);

  StepContext& step_;
  Ledger& ledger_;
  ClaimService& claims_;
  TaskTable& table_;
  TaskQueue& queue_;
  TaskRetention& retention_;
  TaskGroups& groups_;
  TaskTimers& timers_;
  std::set<std::string> unconfirmed_;
  std::set<std::string> lost_prefetched_;
  std::set<std::string> throttled_;
  std::map<std::string, Instant> without_room_since_;  // the first of a task's uncounted failures
  Instant retry_with_room_at_ = Instant::never();      // ends their delays unless the swarm is full
};

}  // namespace waggle::coord
