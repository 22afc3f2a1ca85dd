#pragma once

// Works out from the operation log what a revert will write, and which keys it must skip.

#include <map>
#include <string>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct Undo {
  Revision before;         // the version to restore; 0 deletes the key
  Revision current{};      // 0 if the key is deleted
  std::string obstacle{};  // why it must be skipped
  RecordPtr old{};         // the record of `before`
  // Earlier versions of the agent's whose counter shares a later write may have dropped.
  std::vector<Revision> with_shares{};
  bool replaced = false;  // the agent replaced the value, and so the shares that followed `before`
};

struct RevertPlan {
  std::map<Key, Undo> keys;
  // The live records of the objects with several keys that the plan touches, and of their
  // neighbours.
  std::map<Key, RecordPtr> current;
};

// Takes the arguments of the "revert" operation. An object is skipped whole, or reverted whole.
[[nodiscard]] Result<RevertPlan> plan_revert(ClientExecutor& executor, const Arguments& arguments);

}  // namespace waggle::cli
