#pragma once

// The tasks that a swarm keeps: their states, their places in the queue and in trees, and the pins
// that keep ended ones. All of it is derived from their records. The table commits nothing.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "features/tasks/ended_tasks.h"
#include "features/tasks/task.h"
#include "features/tasks/task_queue.h"
#include "features/tasks/task_trees.h"

namespace waggle::coord {

// A sender repeats its AwaitQuery every 2 s, so one that has been silent for this long is gone.
inline constexpr Millis kWaitLease{10'000};

// The start time for TaskQueue of a task that waits this long.
[[nodiscard]] inline Instant ready_at(Instant now, std::int64_t millis) {
  return millis > 0 ? now + Millis{millis} : Instant{0};
}

class TaskTable {
 public:
  using Tasks = std::map<std::string, Task, std::less<>>;
  using Rank = std::pair<std::int64_t, Revision>;  // the negated priority, and the key in by_age()

  TaskTable(StepContext& step, Ledger& ledger, const ClaimService& claims)
      : step_(step), ledger_(ledger), claims_(claims) {}

  // Open and dead tasks by id, without their bodies. They are also in the queue, the dead as held.
  [[nodiscard]] auto& active(this auto& self) { return self.active_; }
  [[nodiscard]] auto& queue(this auto& self) { return self.queue_; }
  [[nodiscard]] auto& trees(this auto& self) { return self.trees_; }
  [[nodiscard]] EndedTasks& ended() { return ended_; }
  // The ids of all retained tasks, by the revision that added each.
  [[nodiscard]] const std::map<Revision, std::string>& by_age() const { return by_age_; }
  // The active tasks, or all that are retained.
  [[nodiscard]] const std::set<Rank>& by_priority(bool only_active) const {
    return only_active ? active_ranks_ : ranks_;
  }
  [[nodiscard]] std::size_t dead_count() const { return dead_count_; }
  [[nodiscard]] bool is_done(const std::string& id) const { return done_.contains(id); }
  // A pinned task is retained after it has ended. Pins are counted, and a clear removes them.
  void pin(const std::string& id) { ended_.pin(id); }
  void unpin(const std::string& id) { ended_.unpin(id); }

  // An active task has no body. Nothing if the task is not kept.
  [[nodiscard]] std::optional<Task> find(const std::string& id) const;
  // The revision that added the task, or 0 if it is not kept.
  [[nodiscard]] Revision added_at(const std::string& id) const;
  // True if the task exists and is neither done, cancelled nor dead.
  [[nodiscard]] bool is_open(const std::string& id) const;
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
  // A wait or a dependent has got the task's result, which can then be deleted early.
  void note_read(const std::string& id);
  // The task's record exists from now on, until note_deleted().
  void note_kept(const Task& task);
  // Call it while the record exists.
  void note_deleted(const std::string& id);
  // Adds the task to the queue alone; see remember().
  void enqueue(const Task& task, Instant not_before);
  // Makes it an active task.
  Task& remember(Task task);
  // Takes the task out of the queue until it is retried by hand.
  void mark_dead(Task& task, const AgentId& by, Instant stopped_at);
  // Of an active task. The caller changes it in the queue.
  void set_priority(Task& task, std::int32_t priority);
  // Reverses mark_dead(), and resets the task's attempts.
  void mark_open(Task& task);
  // Removes an active task, but not from the queue, and returns it.
  [[nodiscard]] Task mark_ended(const std::string& id, TaskState state, const AgentId& by);
  // Of a task that has ended.
  void release_dependencies(const Task& task);
  [[nodiscard]] Change task_change(const Task& task, std::string_view steps = {});
  // Edits a kept task, which may have ended, and returns the change that stores it.
  [[nodiscard]] Change amend(const std::string& id, const std::function<void(Task&)>& edit);
  // Gives a task that is new or being restored a node, if it needs one.
  void join_tree(Task& task);
  // Creates it if need be. Null if the task is not kept.
  TaskNode* node_of(const std::string& id);
  // Also opens those of its ancestors.
  void open_join(TaskNode& node);
  // Tells the queue which tasks at and below the node are halted.
  void update_halts(TaskNode& node);
  // These tasks, and the dependencies of the cancelled ones.
  [[nodiscard]] std::set<std::string> with_inherited(std::set<std::string> after) const;
  // Makes an "always" task wait for all of those.
  void delay_clean_up(const std::string& waiter, std::set<std::string> after);
  // Waiting workers keep their places, and recent starts still count.
  void clear();

 private:
  [[nodiscard]] static Rank rank_of(const Task& task) { return {-task.priority, task.added}; }
  // A number in the task's record, or 0.
  [[nodiscard]] std::int64_t stored_number(const std::string& id, std::string_view name) const;
  // All records of the node's tree are kept from the first call to the last release.
  void keep_tree(TaskNode& node);
  void release_tree(TaskNode& node);

  StepContext& step_;
  Ledger& ledger_;
  const ClaimService& claims_;
  Tasks active_;
  std::size_t dead_count_ = 0;
  TaskQueue queue_;
  TaskTrees trees_;
  EndedTasks ended_;            // active tasks and waits pin those whose results they may need
  std::set<std::string> done_;  // all retained tasks that are done
  std::map<Revision, std::string> by_age_;
  std::set<Rank> ranks_;
  std::set<Rank> active_ranks_;
  std::vector<std::string> blocked_;  // see take_changed()
};

}  // namespace waggle::coord
