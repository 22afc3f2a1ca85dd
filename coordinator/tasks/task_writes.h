#pragma once

// Applies the writes to task keys, which add, report on, change and reopen tasks. It has no state.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/admission/write_rules.h"
#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_access.h"
#include "coordinator/tasks/task_assignment.h"
#include "coordinator/tasks/task_attempts.h"
#include "coordinator/tasks/task_cancellation.h"
#include "coordinator/tasks/task_groups.h"
#include "coordinator/tasks/task_retention.h"
#include "coordinator/tasks/task_table.h"
#include "coordinator/tasks/task_timers.h"

namespace waggle::coord {

// Of a task that the coordinator knows only from the repetition of its completion.
inline constexpr std::string_view kMarkedTaskTitle = "(added and completed before a restore)";

class TaskWrites final : public KeyspaceHandler {
 public:
  TaskWrites(StepContext& step, Ledger& ledger, const WriteRules& rules, ClaimService& claims,
             TaskTable& table, const TaskAccess& access, TaskRetention& retention,
             TaskGroups& groups, TaskTimers& timers, TaskAttempts& attempts,
             TaskCancellation& cancellation, TaskAssignment& assignment)
      : step_(step),
        ledger_(ledger),
        rules_(rules),
        claims_(claims),
        table_(table),
        queue_(table.queue()),
        access_(access),
        retention_(retention),
        groups_(groups),
        timers_(timers),
        attempts_(attempts),
        cancellation_(cancellation),
        assignment_(assignment) {}

  [[nodiscard]] bool owns(std::string_view key) const override { return is_task_key(key); }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;
  // Adds a task on behalf of the coordinator. The caller checks that the swarm has room.
  [[nodiscard]] Outcome add_scheduled(Task task);
  // See TaskCancellation::cancel_waiting().
  std::vector<std::string> cancel_scheduled(std::vector<std::string> ids, const AgentId& by);
  // Ends the attempt if that was its final report, and says how it has ended.
  void on_refused(const Session& session, const Mutation& mutation, Outcome& refusal) override;

 private:
  // Makes room, and hands out the tasks that a commit has made ready.
  [[nodiscard]] Outcome after_write(Outcome outcome);
  [[nodiscard]] Outcome dispatch(const Session& session, const Mutation& mutation,
                                 const Author& author);
  // The coordinator's own tasks have no session and no author.
  [[nodiscard]] Outcome add(const Session* session, const Entry& entry, Result<Task> read,
                            FenceToken fence, const Author* author);
  [[nodiscard]] Outcome apply_report(const Session& session, const Mutation& mutation,
                                     const std::string& id, Result<TaskReport> report,
                                     const Author& author);
  [[nodiscard]] std::optional<Outcome> check_result(const Key& key, const TaskReport& report) const;
  [[nodiscard]] Outcome reopen(Task& task, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome change(const Session& session, Task& task, const TaskReport& wanted,
                               const Author& author);
  // Replaces any backoff with the task's start time, and returns the time for the queue.
  [[nodiscard]] Instant end_backoff(Task& task) const;
  [[nodiscard]] Outcome commit_change(const Task& task, Instant not_before, const Author& author);
  // Repeats a completion that a restore has lost. It needs no claim, and the task need not exist.
  [[nodiscard]] Outcome mark_done(const Session& session, const Mutation& mutation,
                                  const std::string& id, TaskReport report, const Author& author);
  // True for a lost addition whose task has been marked as done, or has run since.
  [[nodiscard]] bool has_ended_since(const Mutation& addition, const std::string& id) const;
  [[nodiscard]] Outcome spawn(const Session& session, const Mutation& mutation, Task child,
                              bool has_priority, const Author& author);
  // Makes a task that is known only from its completion the child that it was.
  [[nodiscard]] Outcome adopt(const Task& child, TaskNode& parent, const Author& author);
  [[nodiscard]] Outcome charge(const Session& session, const Mutation& mutation,
                               const std::string& id, const TaskReport& report,
                               const Author& author);
  [[nodiscard]] Outcome set_budget(const Session& session, const std::string& id, Amount budget,
                                   const Author& author);
  [[nodiscard]] Outcome set_step(const Session& session, const Mutation& mutation,
                                 const std::string& id, TaskReport report, const Author& author);

  StepContext& step_;
  Ledger& ledger_;
  const WriteRules& rules_;
  ClaimService& claims_;
  TaskTable& table_;
  TaskQueue& queue_;
  const TaskAccess& access_;
  TaskRetention& retention_;
  TaskGroups& groups_;
  TaskTimers& timers_;
  TaskAttempts& attempts_;
  TaskCancellation& cancellation_;
  TaskAssignment& assignment_;
};

}  // namespace waggle::coord
