#pragma once

// The task queue. A task is a JSON record under "~task/": writing it adds the task or reports on
// it, deleting it cancels the task, and claiming its key assigns it to a worker.

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/admission/write_rules.h"
#include "coordinator/services/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "features/tasks/task.h"
#include "features/tasks/task_queue.h"

namespace waggle::coord {

// A sender repeats its AwaitQuery every 2 s, so one that has been silent for this long is gone.
inline constexpr Millis kWaitLease{10'000};

class TaskService final : public SwarmService, public KeyspaceHandler, public ClaimDelegate {
 public:
  TaskService(StepContext& step, Ledger& ledger, const WriteRules& rules, ClaimService& claims)
      : step_(step), ledger_(ledger), rules_(rules), claims_(claims) {}

  // Open and dead tasks by id, without their bodies.
  [[nodiscard]] const std::map<std::string, Task, std::less<>>& active() const { return active_; }
  [[nodiscard]] const TaskQueue& queue() const { return queue_; }

  // KeyspaceHandler
  [[nodiscard]] bool owns(std::string_view key) const override { return is_task_key(key); }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;

  // ClaimDelegate
  ClaimResult take(const Session& session, const ClaimRequest& request) override;
  void on_claim_renewed(const Claim& claim) override;
  void on_claim_ending(const Claim& claim, const std::string& failure,
                       std::vector<Change>& changes) override;
  void on_claim_dropped(const Claim& claim) override;
  void on_claimant_gone(const Claimant& claimant) override;
  void serve_waiters() override;

  // SwarmService. Claims must be restored first.
  void restore() override;
  Instant next_wake() const override;
  void tick() override;
  void on_stall(Millis duration) override;
  void on_clear() override;
  void check_invariants() const override { queue_.check_invariants(); }

  [[nodiscard]] std::size_t dead_count() const { return dead_count_; }

  // True if the task exists and is neither done, cancelled nor dead.
  [[nodiscard]] bool is_open(const std::string& id) const;
  // A dead task that this open one waits for, directly or not. `known` caches the answers.
  [[nodiscard]] std::string dead_dependency(const std::string& id,
                                            std::map<std::string, std::string>& known) const;
  // A pinned task is retained after it has ended. Pins are counted, and a clear removes them.
  void pin(const std::string& id) { ++pins_[id]; }
  void unpin(const std::string& id);

 private:
  using TaskMap = std::map<std::string, Task, std::less<>>;
  static constexpr const char* kDeadlinePassed = "its deadline passed";

  // An anonymous worker is named by the label of its claim.
  [[nodiscard]] static AgentId worker_name(const AgentId& agent, const Claim& claim);
  [[nodiscard]] static Instant ready_at(Instant now, std::int64_t millis) {
    return millis > 0 ? now + Millis{millis} : Instant{0};
  }

  [[nodiscard]] Outcome add(const Session& session, const Entry& entry, Result<Task> read,
                            const Author& author);
  [[nodiscard]] Outcome apply_report(const Session& session, const Mutation& mutation,
                                     const std::string& id, Result<TaskReport> report,
                                     const Author& author);
  [[nodiscard]] Outcome reopen(Task& task, const Author& author);
  [[nodiscard]] Outcome cancel(const Session& session, const Entry& entry, const std::string& id,
                               const Author& author);
  [[nodiscard]] Outcome not_open(const Key& key, const std::string& id) const;
  [[nodiscard]] ClaimResult assign(const Session& worker, const WaitingClaim& wanted,
                                   const std::string& id);
  [[nodiscard]] ClaimResult attach_document(const Session& worker, ClaimResult taken) const;
  void set_deadline(const std::string& id, Instant at);  // never: removes it
  // Keeps a place in the task's group occupied while a timed-out attempt is being stopped.
  void reserve_slot(const Task& task, Instant until);
  // Invalidates `found`.
  void finish(TaskMap::iterator found, TaskState state, const AgentId& by,
              std::vector<Change>& changes);
  // Schedules a retry, or marks the task as dead. The task must be held in the queue.
  void fail_attempt(Task& task, const AgentId& by, TaskReport report, std::vector<Change>& changes,
                    std::int64_t min_delay_millis = 0);
  // Deletes the oldest ended tasks beyond the retention limit, unless they are pinned.
  void evict_ended(std::vector<Change>& changes);
  void enqueue(const Task& task, Instant not_before);
  void remember(Task task);
  [[nodiscard]] Change task_change(Task task);

  StepContext& step_;
  Ledger& ledger_;
  const WriteRules& rules_;
  ClaimService& claims_;
  TaskMap active_;                 // open and dead tasks, without their bodies
  TaskQueue queue_;                // the same tasks; dead ones are marked as held
  std::deque<std::string> ended_;  // retained done and cancelled tasks, oldest first
  std::set<std::string> done_;     // all retained tasks that are done
  // For each task, how many active tasks and waits may still need its result.
  std::map<std::string, std::size_t> pins_;
  std::set<std::string> overdue_;  // left ended_, and retained only because they are pinned
  // The task that each request was given, so that a retry gets the same one.
  std::map<std::pair<Claimant, RequestId>, std::string> assignments_;
  std::set<std::string> unconfirmed_;         // assigned to a waiter that has not renewed yet
  std::map<std::string, Instant> deadlines_;  // of running attempts
  std::set<std::pair<Instant, std::string>> by_deadline_;
  // Held placeholders in queue_, by the time of their removal; see reserve_slot().
  std::set<std::pair<Instant, std::string>> reserved_slots_;
  std::uint64_t reservations_ = 0;
  std::size_t dead_count_ = 0;
};

}  // namespace waggle::coord
