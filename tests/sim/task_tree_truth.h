#pragma once

// The trees of a history, commit by commit. Only a task's holder spawns its children. No task
// starts in a cancelled tree, beyond a budget, or before the trees that it waits for have ended.
// Each charge counts once, a step's result stays, and a replaced attempt writes nothing.
//
// One thread.

#include <functional>
#include <map>
#include <string>

#include "features/tasks/task.h"
#include "protocol/writes/mutation.h"
#include "tests/sim/story.h"

namespace waggle::sim {

class TaskTreeTruth {
 public:
  using Found = std::function<void(CheckerName checker, std::string text)>;
  using Tasks = std::map<std::string, Task>;

  // `before` is null for a new task. Returns true if the change needs no further check.
  bool take(const Task* before, const Task& task, std::string_view document, const Mutation* by,
            const Tasks& tasks, const Found& found);
  void take_start(const Task& task, const Claim& claim, const Tasks& tasks, const Found& found);
  void take_write(const Mutation& write, const Found& found) const;

 private:
  std::map<std::string, FenceToken> last_tokens_;
  std::map<std::string, Json> steps_;
};

}  // namespace waggle::sim
