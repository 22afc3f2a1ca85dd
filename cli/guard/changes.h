#pragma once
// The files that a commit changes.

#include <string>
#include <vector>

#include "ops/worktree/git.h"

namespace waggle::cli::guard {

// The files in which `commit`, or the index if that is empty, differs from HEAD, named as in
// claims. Leaves out those that a merge only brings in. REQUIRES: `worktree` is the current one.
[[nodiscard]] Result<std::vector<std::string>> changed_paths(const Worktree& worktree,
                                                             const std::string& commit);

}  // namespace waggle::cli::guard
