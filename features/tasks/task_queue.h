#pragma once

// Which task is next, and for whom. Tasks are records (features/tasks/task.h); who works on one
// holds a claim on its key, so all that is true of claims is true of it: one holder, a token, a
// time, renewal, checkpoints, handover. Here is only the order:
//
//   waits (for others to be done, for a time) --> ready --> held --> finished
//                                                   ^--------/ given back, perhaps after a time
//
// ReadyIndex says which of the ready ones is next. Who waits for a task is served in the order of
// asking.
//
// A task with unfinished descendants, or whose tree is awaited, also has a join: a slot that waits
// for the task, its children and their joins, and that is never ready. It finishes with the last of
// them, so waiting for a tree is an ordinary dependency on its join.
//
// Pure bookkeeping: what is decided is made durable and told by TaskService.

#include <algorithm>
#include <compare>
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

#include "base/ids.h"
#include "base/time.h"
#include "features/claims/claim_line.h"
#include "features/tasks/group_settings.h"
#include "features/tasks/rate.h"
#include "features/tasks/ready_index.h"
#include "features/tasks/waiting_workers.h"
#include "protocol/keys/work_keys.h"

namespace waggle {

struct QueuedTask {
  std::string id;
  std::set<std::string> needs;  // capabilities
  std::int32_t priority = 0;    // higher is earlier
  Revision added;
  std::set<std::string> after;  // ids; those that are not in the queue have ended
  std::string group{};
  std::uint32_t concurrency = 0;
  bool always = false;  // it does not wait for settled tasks
  Rate rate{};
  std::string parent{};  // its join must be in the queue
  std::string share{};   // see ReadyIndex
  bool halted = false;   // its tree is cancelled or has used its budget, so it does not start
  bool in_tree = false;  // it has a parent or a child, or waits for a tree
};

// No task can have the id of a join.
inline constexpr std::string_view kJoinSuffix = "/*";
[[nodiscard]] inline std::string join_of(std::string id) {
  return id.append(kJoinSuffix);
}
[[nodiscard]] inline bool is_join(std::string_view id) {
  return id.ends_with(kJoinSuffix);
}
// The id of a join's task. Any other id stays as it is.
[[nodiscard]] inline std::string_view task_of_slot(std::string_view id) {
  return is_join(id) ? id.substr(0, id.size() - kJoinSuffix.size()) : id;
}

class TaskQueue {
 public:
  struct Slot {
    QueuedTask task;
    Instant not_before;
    bool held = false;
    std::set<std::string> waits_for;
    std::set<std::string> waited_for_by;
    bool aside = false;
    std::size_t blockers = 0;  // how many of `waits_for` are stuck
    Instant stopped_at{0};     // until then, the last attempt of it or of a blocker may still run
    std::size_t settled_blockers = 0;
    bool counted_stuck = false;  // in the counters of `waited_for_by`
    bool counted_settled = false;
    // It is dead, or waits for a dead task, directly or not.
    [[nodiscard]] bool stuck() const { return aside || (blockers > 0 && !task.always); }
    // It is stuck, and nothing that it waits for can still run.
    [[nodiscard]] bool settled() const {
      return aside || (stuck() && settled_blockers == waits_for.size());
    }
    [[nodiscard]] std::string_view stage(Instant now) const {
      if (held) return aside ? "dead" : "held";
      return waits() ? "waits" : not_before > now ? "later" : "ready";
    }
    [[nodiscard]] bool runs() const { return held && !aside; }
    // A dependency keeps it from starting.
    [[nodiscard]] bool waits() const {
      return waits_for.size() > (task.always ? settled_blockers : 0);
    }
  };
  struct Limit {
    std::uint32_t count = 0;
    Revision set_by;  // the revision that added the task; 0 for a setting
    friend auto operator<=>(const Limit&, const Limit&) = default;
  };
  // The lowest limit that one of its tasks states applies to the whole group, unless one is set.
  struct Group {
    std::multiset<Limit> limits = {};                         // on concurrency, one for each task
    std::map<std::int64_t, std::multiset<Limit>> rates = {};  // by window, in milliseconds
    GroupSettings settings = {};
    std::size_t held = 0;
    Instant opens_at{0};       // when its pause and its rates allow a start; promote() resets it
    std::int64_t reached = 0;  // the window that sets that time, or 0 for the pause
    [[nodiscard]] Limit concurrency() const;
    [[nodiscard]] std::map<std::int64_t, Limit> rates_in_force() const;  // by window
    // Of the rates that its tasks state, the one that allows the fewest starts in the long run.
    [[nodiscard]] Rate slowest_stated_rate() const;
    [[nodiscard]] bool full() const { return held >= concurrency().count; }
    [[nodiscard]] bool held_back(Instant now) const { return opens_at > now; }
    [[nodiscard]] bool closed() const { return full() || held_back(Instant{0}); }
    // "paused", "throttled", "full" or "open".
    [[nodiscard]] std::string_view state(Instant now) const;
    [[nodiscard]] std::vector<std::string> rate_texts() const;
  };
  using Slots = std::map<std::string, Slot, std::less<>>;

  [[nodiscard]] const Slots& slots() const { return tasks_; }
  [[nodiscard]] const std::map<std::string, Group>& groups() const { return groups_; }
  // Unlike groups(), these two outlast a group's open tasks.
  [[nodiscard]] const std::map<std::string, GroupSettings>& settings() const { return settings_; }
  // A change takes effect when a task of the group is next added or held.
  [[nodiscard]] StartWindows& starts() { return starts_; }
  [[nodiscard]] GroupSettings settings_of(const std::string& group) const;
  void set_settings(const std::string& group, const GroupSettings& settings);

  // Not ready before `not_before`, nor before all that it comes after is done.
  // Returns the joins and tasks that this makes stuck. REQUIRES: it is not in the queue.
  std::vector<std::string> add(QueuedTask task, Instant not_before);
  // REQUIRES: the task has no join, and its parent has one. The task or a descendant is in the
  // queue, or is about to be added.
  void add_join(const std::string& id, const std::string& parent, Revision added);
  // The tasks whose joins have finished since the last call.
  [[nodiscard]] std::vector<std::string> take_ended_trees() {
    return std::exchange(ended_trees_, {});
  }
  // One of `after` that waits for this slot, directly or not, or null.
  [[nodiscard]] const std::string* waiter_among(const std::set<std::string>& after,
                                                const std::string& id) const;
  void set_halted(const std::string& id, bool halted);
  // REQUIRES: it is held.
  void set_in_tree(const std::string& id) { tasks_.at(id).task.in_tree = true; }
  [[nodiscard]] bool contains(std::string_view id) const { return tasks_.contains(id); }
  [[nodiscard]] std::size_t size() const { return tasks_.size(); }
  // Including those that their groups hold back.
  [[nodiscard]] std::size_t ready_count() const { return ready_.size(); }

  // It is held by somebody. REQUIRES: it is in the queue.
  void hold(std::string_view id);
  // It is dead, and no longer counts for its group. Returns the tasks that this makes stuck.
  // The "always" tasks behind it do not start before `stopped_at`. REQUIRES: it is in the queue.
  std::vector<std::string> set_aside(std::string_view id, Instant stopped_at = Instant{0});
  // Keeps an "always" task from starting before `stopped_at`, or while the older task `id` can run.
  void wait_for_stop(const std::string& waiter, const std::string& id, Instant stopped_at);
  // Errors: kRejected if such a task would exceed a limit on groups or rates.
  [[nodiscard]] Status room_for_group(const std::string& group, Rate rate) const;
  // REQUIRES: it is in the queue.
  void change(const std::string& id, std::int32_t priority, Instant not_before);
  // REQUIRES: hold() or set_aside() was called.
  void give_back(std::string_view id, Instant not_before);
  // It is done: what comes after it may be ready now. Or, `done` false: it leaves the queue undone.
  // REQUIRES: it is in the queue; if it is not done, only joins, halted tasks and "always" tasks
  // come after it.
  void finish(std::string_view id, bool done);

  // The next one of which the key matches, for who can do it. Nothing: none is ready.
  [[nodiscard]] std::optional<std::string> next(std::string_view pattern,
                                                const std::set<std::string>& can, Instant now,
                                                bool only_trees = false);
  // Of the tasks that a pause or a rate keeps from the worker, one that can start first, or null.
  [[nodiscard]] const QueuedTask* held_back(const WaitingClaim& worker, Instant now);

  // A task that the worker could take if it were not halted, or null.
  [[nodiscard]] const QueuedTask* halted(const WaitingClaim& worker);

  // Those whose time has come are ready. Until then next_wake() is in the past.
  void promote(Instant now);
  // Gives each task that waits for a time the one that `moved` returns for its id and that time.
  void reschedule(const std::function<Instant(const std::string&, Instant)>& moved);

  [[nodiscard]] WaitingWorkers& line() { return line_; }
  [[nodiscard]] const WaitingWorkers& line() const { return line_; }
  // Removes a worker from the line, and returns it with its next task. No earlier worker could
  // take that task.
  [[nodiscard]] std::optional<std::pair<WaitingClaim, std::string>> next_in_line(Instant now);
  // The same among the tasks of trees, at a cost of one search for each distinct demand.
  [[nodiscard]] std::optional<std::pair<WaitingClaim, std::string>> next_of_trees_in_line(
      Instant now);
  // Of a task that is not before a time, or of the patience of somebody in line; never: neither.
  [[nodiscard]] Instant next_wake() const;

  // Recomputes what is derived. Costly: for tests and the simulator.
  void check_invariants() const;

 private:
  using Place = ReadyTasks::Place;
  using Kind = ReadyIndex::Kind;
  using Ticket = WaitingWorkers::Ticket;

  [[nodiscard]] static Place place_of(const Slot& slot);
  void place(const Slot& slot);
  void displace(const Slot& slot);
  // Passes on whether a task is stuck or settled. Returns the others whose stuck() has changed.
  std::vector<std::string> spread_stuck(Slot& from);
  [[nodiscard]] static Kind kind_of(const Slot& slot) {
    return {slot.task.group, slot.task.needs, slot.task.in_tree};
  }
  void join_group(const Slot& slot);
  void leave_group(const Slot& slot);
  void apply_rates(const std::string& name, Group& group);
  [[nodiscard]] bool is_open(const std::string& group) const;
  // These find a waiting worker that can start one of the tasks.
  [[nodiscard]] Ticket worker_for(ReadyIndex::Queue& tasks);
  [[nodiscard]] Ticket worker_for_fresh_task();
  [[nodiscard]] Ticket worker_for_opened_group();

  Slots tasks_;
  // Every task that is not held and waits for none is in one of these three.
  ReadyIndex ready_;
  ReadyIndex halted_;                                // without shares
  std::set<std::pair<Instant, std::string>> later_;  // those whose time has not come
  std::vector<std::string> ended_trees_;
  std::map<std::string, Group> groups_;
  std::map<std::string, GroupSettings> settings_;  // none is empty
  StartWindows starts_;
  std::set<std::pair<Instant, std::string>> throttled_;  // groups by `opens_at`
  WaitingWorkers line_;
  // A worker has asked next() before it waits. So unless it is marked as unserved, only these can
  // be for it: tasks that have become ready, and groups that have had room, since the last search.
  std::set<Place> fresh_;
  std::set<std::string> opened_groups_;
};

}  // namespace waggle
