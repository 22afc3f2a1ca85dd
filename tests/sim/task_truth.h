#pragma once

// The tasks of a history, commit by commit: each is done at most once, by who held it then and with
// its token; what it writes is in the same commit, once; it is given out only while it is open and
// all that it comes after is done, or for an "always" task cannot run; attempts are counted one by
// one, and what failed too often is dead.
//
// One thread.

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "features/tasks/task.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"
#include "tests/sim/setting_truth.h"
#include "tests/sim/story.h"
#include "tests/sim/task_tree_truth.h"

namespace waggle::sim {

using FindTask = std::function<std::optional<Task>(const std::string& id)>;
// The task's state, or "blocked". One that is no longer kept counts as done.
[[nodiscard]] std::string_view task_outcome(const std::string& id, const FindTask& find);

class TaskTruth {
 public:
  using Found = std::function<void(CheckerName checker, std::string text)>;

  // Of a task's key. `by`: the mutation that made it; null: the coordinator by itself. `claim`:
  // that is held on it; null: none.
  void take(const Key& key, const Record& record, const Mutation* by, const Claim* claim,
            const Found& found);
  // A claim was granted that nobody held before.
  void take_claim(const Claim& claim, std::int64_t wall_millis, const Found& found);
  // Of the key of a task's claim. A cancelled attempt must keep its place in its group.
  void take_attempt(const Key& key, const Record& record, const Found& found);
  // Of any other key.
  void take_write(const Key& key, const Record& record, const Found& found);
  void check_fence(const Mutation& write, const Found& found) const {
    trees_.take_write(write, found);
  }
  // A failure uses no attempt if a write of the task's holder found no room.
  void note_shortage() { had_shortage_ = true; }
  void set_steady_clock(bool steady) { steady_clock_ = steady; }
  void clear();

 private:
  struct Effect {
    Revision at;
    std::map<Key, Register> writes;
  };
  void take_done(const Task& task, const Record& record, const Mutation* by, const Claim* claim,
                 const Found& found);
  void take_failed(const Task& before, const Task& task, const Mutation* by, const Found& found);

  std::map<std::string, Task> tasks_;
  std::map<std::string, Effect> effects_;
  std::map<std::string, bool> running_;  // tasks of a group, and whether each is stopping
  SettingTruth settings_;
  TaskTreeTruth trees_;
  Key removing_;  // the schedule whose removal must follow the cancellation of its task
  bool steady_clock_ = false;
  bool had_shortage_ = false;
};

}  // namespace waggle::sim
