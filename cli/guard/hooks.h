#pragma once
// Adds the guard's calls to a worktree's hooks, and removes them. No hook is renamed or replaced.

#include <string>
#include <vector>

#include "ops/worktree/git.h"

namespace waggle::cli::guard {

// Adds the hook that checks commits. Git ignores the file if it is new and inside the worktree.
[[nodiscard]] Status add_transaction_hook(const Worktree& worktree);
// Adds all hooks, some of which may be files of the project. Fails unless all commits can be
// checked, but then still guards `git commit` if it can. `related` is the result of
// related_worktrees().
[[nodiscard]] Status add_hooks(const Worktree& worktree, const std::vector<WorktreePtr>& related);
[[nodiscard]] Status remove_hooks(const Worktree& worktree,
                                  const std::vector<WorktreePtr>& related);

[[nodiscard]] Status check_git_version();
// Why the guard would not be the first thing that the worktree's hook runs. Empty if it would.
[[nodiscard]] std::string hook_problem(const Worktree& worktree);
// Says so if the repository has a guard that misses this worktree. Accepts null.
void warn_if_unchecked(const WorktreePtr& worktree);

}  // namespace waggle::cli::guard
