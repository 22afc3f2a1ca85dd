#pragma once

// The task queue. A task is a JSON record under "~task/": writing it adds the task or reports on
// it, deleting it cancels the task, and claiming its key assigns it to a worker.

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/admission/write_rules.h"
#include "coordinator/claims/claim_service.h"
#include "coordinator/services/restores.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "features/tasks/ended_tasks.h"
#include "features/tasks/task.h"
#include "features/tasks/task_queue.h"
#include "features/tasks/task_trees.h"
#include "protocol/calls/claim_end.h"

namespace waggle::coord {

// A sender repeats its AwaitQuery every 2 s, so one that has been silent for this long is gone.
inline constexpr Millis kWaitLease{10'000};
// Of a task that the coordinator knows only from the repetition of its completion.
inline constexpr std::string_view kMarkedTaskTitle = "(added and completed before a restore)";

class TaskService final : public SwarmService, public KeyspaceHandler, public ClaimDelegate {
 public:
  TaskService(StepContext& step, Ledger& ledger, const WriteRules& rules, ClaimService& claims,
              const Restores& restores)
      : step_(step),
        ledger_(ledger),
        tables_(ledger.tables()),
        rules_(rules),
        claims_(claims),
        restores_(restores) {}

  // Open and dead tasks by id, without their bodies.
  [[nodiscard]] const std::map<std::string, Task, std::less<>>& active() const { return active_; }
  [[nodiscard]] const TaskQueue& queue() const { return queue_; }
  [[nodiscard]] const TaskTrees& trees() const { return trees_; }
  // An active task has no body. Nothing if the task is not kept.
  [[nodiscard]] std::optional<Task> find(const std::string& id) const;
  // The ids of all retained tasks, by the revision that added each.
  [[nodiscard]] const std::map<Revision, std::string>& by_age() const { return by_age_; }

  // Keeps the session's requests in line, and returns HeartbeatAck::waiting.
  [[nodiscard]] std::vector<RequestId> on_heartbeat(const Session& session);

  // Adds a task on behalf of the coordinator. The caller checks that the swarm has room.
  [[nodiscard]] Outcome add_scheduled(Task task);
  // Cancels those of the tasks that no worker holds and no task depends on, as far as one
  // cancellation may, and returns them. Commits.
  std::vector<std::string> cancel_scheduled(std::vector<std::string> ids, const AgentId& by);

  // KeyspaceHandler
  [[nodiscard]] bool owns(std::string_view key) const override { return is_task_key(key); }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;
  // Ends the attempt if that was its final report, and says how it has ended.
  void on_refused(const Session& session, const Mutation& mutation, Outcome& refusal) override;

  // ClaimDelegate
  ClaimResult take(const Session& session, const ClaimRequest& request) override;
  void on_claim_renewed(const Claim& claim) override;
  void on_claim_ending(const Claim& claim, const std::string& failure,
                       std::vector<Change>& changes) override;
  void on_claim_handed_over(const Claim& claim) override;
  void on_claim_dropped(const Claim& claim) override;
  WaitingWorkers& waiters() override { return queue_.line(); }
  void serve_waiters() override;

  // SwarmService. Claims must be restored first.
  void restore() override;
  // For purges that are repeated after a restore. Their dependents had ended before the first ones,
  // and must not run again without them.
  void cancel_dependents_of(const std::vector<Key>& purged);
  Instant next_wake() const override;
  void tick() override;
  void sweep() override;
  void on_stall(Millis duration) override;
  void on_space_changed() override;
  void on_clear() override;
  void check_invariants() const override { queue_.check_invariants(); }

  [[nodiscard]] std::size_t dead_count() const { return dead_count_; }

  // True if the task exists and is neither done, cancelled nor dead.
  [[nodiscard]] bool is_open(const std::string& id) const;
  [[nodiscard]] bool is_done(const std::string& id) const { return done_.contains(id); }
  // True if the task or one of its ancestors was cancelled with a tree.
  [[nodiscard]] bool is_in_cancelled_tree(const std::string& id) const;
  // True if the task has a join, and its tree has not been cancelled.
  [[nodiscard]] bool has_open_tree(const std::string& id) const;
  // True if the token holds that task or one of its descendants.
  [[nodiscard]] bool runs_within(FenceToken token, const std::string& id) const;
  // What to wait for: the task's join if its tree is wanted and has one, or else the task.
  [[nodiscard]] std::string awaited_slot(const std::string& id, bool tree) const;
  // True for an open task or a join that waits for no dead task.
  [[nodiscard]] bool can_progress(const std::string& id) const;
  // The tasks that have come to wait for a dead one since the last call, or whose trees have, or
  // whose trees have ended. Call it at the end of each group.
  [[nodiscard]] std::vector<std::string> take_changed();
  // A dead task that this open one waits for, directly or not. `known` caches the answers.
  [[nodiscard]] std::string dead_dependency(const std::string& id,
                                            std::map<std::string, std::string>& known) const;
  // A pinned task is retained after it has ended. Pins are counted, and a clear removes them.
  void pin(const std::string& id) { ended_.pin(id); }
  void unpin(const std::string& id) { ended_.unpin(id); }
  // A wait or a dependent has got the task's result, which can then be deleted early.
  void note_read(const std::string& id);

 private:
  using TaskMap = std::map<std::string, Task, std::less<>>;
  struct CancelledSlice {
    std::vector<std::string> ids;
    AgentId by;
  };

  // An anonymous worker is named by the label of its claim.
  [[nodiscard]] static AgentId worker_name(const AgentId& agent, const Claim& claim);
  [[nodiscard]] static Instant ready_at(Instant now, std::int64_t millis) {
    return millis > 0 ? now + Millis{millis} : Instant{0};
  }

  // The coordinator's own tasks have no session and no author.
  [[nodiscard]] Outcome add(const Session* session, const Entry& entry, Result<Task> read,
                            FenceToken fence, const Author* author);
  [[nodiscard]] Outcome apply_report(const Session& session, const Mutation& mutation,
                                     const std::string& id, Result<TaskReport> report,
                                     const Author& author);
  // Fails unless the session holds the task under that token.
  [[nodiscard]] std::optional<Outcome> check_holder(const Session& session, const Key& named,
                                                    const std::string& id, FenceToken token) const;
  // These two leave the changes to be committed.
  void complete(TaskMap::iterator found, const TaskFailure& attempt, std::optional<Json> result,
                std::vector<Change>& changes);
  void report_failure(const Session& session, const Claim& claim, TaskReport report,
                      std::vector<Change>& changes);
  [[nodiscard]] std::optional<Outcome> check_result(const Key& key, const TaskReport& report) const;
  // Repeats a completion that a restore has lost. It needs no claim, and the task need not exist.
  [[nodiscard]] Outcome mark_done(const Session& session, const Mutation& mutation,
                                  const std::string& id, TaskReport report, const Author& author);
  // True for a lost addition whose task has been marked as done, or has run since.
  [[nodiscard]] bool has_ended_since(const Mutation& addition, const std::string& id) const;
  [[nodiscard]] Outcome reopen(Task& task, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome change(const Session& session, Task& task, const TaskReport& wanted,
                               const Author& author);
  // Replaces any backoff with the task's start time, and returns the time for queue_.
  [[nodiscard]] Instant end_backoff(Task& task) const;
  [[nodiscard]] Outcome commit_change(const Task& task, Instant not_before, const Author& author);
  [[nodiscard]] Outcome cancel(const Session& session, const Entry& entry, const std::string& id,
                               const Author& author);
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
  void cancel_next_slice();
  // Deletes an ended task with its history, which may have outlasted the task itself.
  [[nodiscard]] Outcome purge(const Session& session, const Entry& entry, const std::string& id,
                              const Author& author);
  [[nodiscard]] std::optional<Outcome> check_owner(const Session& session, const Key& named,
                                                   const Task& task,
                                                   std::string_view verb = "cancel") const;
  // All other tasks that could never start without these slots. Each comes before those that it
  // waits for. The search stops beyond limits::kCancelledDependents.
  [[nodiscard]] std::vector<std::string> dependents_of(const std::set<std::string>& ids) const;
  void cancel_one(const std::string& id, const AgentId& by, std::vector<Change>& changes);
  void note_cancelled(const Task& task);
  // These tasks, and the dependencies of the cancelled ones.
  [[nodiscard]] std::set<std::string> with_inherited(std::set<std::string> after) const;
  // Makes an "always" task wait for all of those.
  void delay_clean_up(const std::string& waiter, std::set<std::string> after);
  // How much longer an attempt that has missed its deadline may run.
  [[nodiscard]] std::int64_t stop_millis_left(const Task& task) const;
  [[nodiscard]] Outcome not_open(const Key& key, const std::string& id) const;
  // An error while no task can be assigned to any worker.
  [[nodiscard]] std::optional<ClaimResult> assignment_refusal() const;
  // True if there is no room to start new work, but there is for the trees that have started.
  [[nodiscard]] bool continues_trees(const ClaimResult& refusal) const;
  // `obstacle` is the reason why a task that is ready for the worker was not assigned.
  [[nodiscard]] ClaimResult wait_in_line(const Session& worker, WaitingClaim wanted,
                                         const std::optional<ClaimResult>& obstacle);
  // Refuses a worker that could not report on the task.
  [[nodiscard]] ClaimResult assign(const Session& worker, const WaitingClaim& wanted,
                                   const std::string& id, std::size_t count = 1);
  // Holds the next task in the queue for the worker, unless that task must not be prefetched.
  [[nodiscard]] std::optional<PrefetchedTask> prefetch(const Session& worker,
                                                       const WaitingClaim& wanted);
  [[nodiscard]] ClaimResult attach_document(const Session& worker, ClaimResult taken) const;
  // Of a dependency of an "always" task; see DependencyOutcome and dead_dependency().
  [[nodiscard]] Json outcome_for(const Session& worker, const std::string& id, bool tree,
                                 std::map<std::string, std::string>& known) const;
  void set_deadline(const std::string& id, Instant at);  // never: removes it
  // A restart or a stall postpones the deadline here, but the worker stops by its own clock.
  [[nodiscard]] bool is_overdue(const Claim& claim) const;
  // Keeps a place in the task's group occupied while a timed-out attempt is being stopped.
  void reserve_slot(const Task& task, Instant until);
  // Leaves the task in queue_. Invalidates `found`.
  void finish(TaskMap::iterator found, TaskState state, const AgentId& by,
              std::vector<Change>& changes);
  // The entry for an attempt that ends now, without its cause.
  [[nodiscard]] TaskFailure attempt_of(const Claim& claim, const AgentId& agent) const;
  // Records a run that ends without a report or a failure. False if the task had not started.
  bool note_stop(Task& task, const Claim& claim, const char* outcome) const;
  // The delay of the retry if the attempt may have failed for lack of room, or else 0.
  [[nodiscard]] std::int64_t await_room(const std::string& id);
  // Schedules a retry, or marks the task as dead. The task must be held in the queue.
  void fail_attempt(Task& task, TaskFailure attempt, TaskReport report,
                    std::vector<Change>& changes, std::int64_t min_delay_millis = 0);
  // Takes the task out of the queue until it is retried by hand.
  void mark_dead(Task& task, const AgentId& by, Instant stopped_at);
  void await_expiry(const Task& task);
  // Marks the tasks as dead that have expired and are not running. Commits.
  void expire_tasks();
  // Keeps a cancelled task, which is held in queue_, there until its stopping claim ends.
  void await_stop(const std::string& id);
  [[nodiscard]] std::uint64_t ended_bytes_max() const;
  // What the record of an ended task counts against that limit, before or after its commit.
  [[nodiscard]] std::size_t retained_bytes(const Change& task) const;
  // Deletes the oldest ended tasks beyond the retention limits. Commits.
  void evict_ended();
  // Forgets a task that has left ended_, and returns the change that deletes its record.
  [[nodiscard]] Change forget(const std::string& id);
  void warn_of_early_eviction();
  // When the task may start, if its backoff has at most `backoff_max` left.
  [[nodiscard]] Instant start_time(const Task& task, std::int64_t backoff_max) const;
  // Moves the start times in queue_ if the wall clock was set, or the machine has slept.
  void follow_wall_clock();
  void reschedule();
  void enqueue(const Task& task, Instant not_before);
  void remember(Task task);
  void restore_open(Task task);
  [[nodiscard]] Change task_change(const Task& task, std::string_view steps = {});
  // Edits a kept task, which may have ended, and returns the change that stores it.
  [[nodiscard]] Change amend(const std::string& id, const std::function<void(Task&)>& edit);

  [[nodiscard]] Outcome spawn(const Session& session, const Mutation& mutation, Task child,
                              bool has_priority, const Author& author);
  // Makes a task that is known only from its completion the child that it was.
  [[nodiscard]] Outcome adopt(const Task& child, TaskNode& parent, const Author& author);
  // Admits the holder of a running attempt, a worker that names an ended one, and the task's owner.
  [[nodiscard]] std::optional<Outcome> check_worker(const Session& session, const Task& task,
                                                    FenceToken token) const;
  [[nodiscard]] Outcome charge(const Session& session, const Mutation& mutation,
                               const std::string& id, const TaskReport& report,
                               const Author& author);
  [[nodiscard]] Outcome set_budget(const Session& session, const std::string& id, Amount budget,
                                   const Author& author);
  [[nodiscard]] Outcome set_step(const Session& session, const Mutation& mutation,
                                 const std::string& id, TaskReport report, const Author& author);
  // Gives a task that is new or being restored a node, if it needs one.
  void join_tree(Task& task);
  // Creates it if need be. Null if the task is not kept.
  TaskNode* node_of(const std::string& id);
  // Also opens those of its ancestors.
  void open_join(TaskNode& node);
  // All records of the node's tree are kept from the first call to the last release.
  void keep_tree(TaskNode& node);
  void release_tree(TaskNode& node);
  // Tells queue_ which tasks at and below the node are halted.
  void update_halts(TaskNode& node);
  // Adds what the deleted tasks have spent to the records of their parents. Commits.
  void store_deleted();

  [[nodiscard]] Outcome write_group(const Session& session, const Key& key,
                                    std::string_view written, const Author& author);
  [[nodiscard]] std::optional<Outcome> check_settings(const std::string& group,
                                                      const GroupSettings& settings) const;
  // Applies the settings, and returns the change that stores them.
  [[nodiscard]] Change set_group(const std::string& group, const GroupSettings& settings,
                                 const AgentId& by);
  void apply_settings(const std::string& group, const GroupSettings& settings);
  void end_pauses();  // commits
  // Extends the group's pause. Returns false if that does not cover the whole wait.
  [[nodiscard]] bool throttle_group(const std::string& group, std::int64_t millis,
                                    const AgentId& by, std::vector<Change>& changes);
  // Replaces the answer's text if a pause or a rate keeps a ready task from the worker.
  void explain_held_back(const WaitingClaim& wanted, ClaimResult& answer);
  // Call it before the task is held.
  void count_start(const std::string& group);
  void store_starts(const StartWindows::value_type& window);
  void forget_old_starts();
  void restore_groups();
  // Whether the task waits for the delay of a throttled attempt, apart from its group.
  [[nodiscard]] bool waits_alone(const std::string& id) const;

  StepContext& step_;
  Ledger& ledger_;
  SideTables& tables_;
  const WriteRules& rules_;
  ClaimService& claims_;
  const Restores& restores_;
  TaskMap active_;   // open and dead tasks, without their bodies
  TaskQueue queue_;  // the same tasks; dead ones are marked as held
  Instant next_eviction_alarm_{0};
  EndedTasks ended_;            // active tasks and waits pin those whose results they may need
  std::set<std::string> done_;  // all retained tasks that are done
  std::map<Revision, std::string> by_age_;
  // The task that each request was given, so that a retry gets the same one.
  std::map<std::pair<Claimant, RequestId>, std::string> assignments_;
  std::map<std::string, Instant> without_room_since_;  // the first of a task's uncounted failures
  Instant retry_with_room_at_ = Instant::never();      // ends their delays unless the swarm is full

  std::set<std::string> unconfirmed_;         // losing these costs no attempt until a renewal
  std::set<std::string> lost_prefetched_;     // not prefetched again after their worker was lost
  std::map<std::string, Instant> deadlines_;  // of running attempts
  std::set<std::pair<Instant, std::string>> by_deadline_;
  // Held placeholders in queue_, by the time of their removal; see reserve_slot().
  std::set<std::pair<Instant, std::string>> reserved_slots_;
  std::uint64_t reservations_ = 0;
  std::set<std::pair<std::int64_t, std::string>> expiries_;  // of active tasks, by the wall clock
  std::size_t dead_count_ = 0;
  std::set<std::string> throttled_;  // tasks that may still wait alone; see waits_alone()
  std::set<std::pair<Instant, std::string>> pause_ends_;  // with their groups
  std::vector<std::string> blocked_;                      // see take_changed()
  TaskTrees trees_;
  std::deque<CancelledSlice> cancelling_;  // halted tasks whose records are still to be rewritten
  Instant next_slice_at_{0};
  // By parent, the number and the cost of the tasks that forget() has deleted.
  std::map<std::string, std::pair<std::uint64_t, Amount>> deleted_;
  std::set<std::string> stopping_;       // see await_stop()
  std::int64_t wall_offset_millis_ = 0;  // from the monotonic clock, as queue_ assumes it
};

}  // namespace waggle::coord
