#pragma once

// Finds out whether the writes of a revert would commit, each as if the earlier ones had. The
// coordinator applies its rules (protocol/writes/dry_run.h), and the structure of each tree is
// checked on a copy of the tree.

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "features/tree/index.h"
#include "ops/history/object_writes.h"

namespace waggle::cli {

class RevertDryRun {
 public:
  // Borrows the executor.
  explicit RevertDryRun(ClientExecutor& executor) : executor_(executor) {}

  // Answers as commit_object() would.
  [[nodiscard]] Result<Reply> check(const ObjectWrite& object);

 private:
  // Updates `tally` if the write would commit.
  [[nodiscard]] Result<Reply> ask_coordinator(ObjectWrite group, std::string& tally);
  [[nodiscard]] Result<tree::Index*> copy_of_tree(std::string_view name);

  ClientExecutor& executor_;
  std::string tally_;
  std::map<std::string, tree::Index, std::less<>> trees_;
};

}  // namespace waggle::cli
