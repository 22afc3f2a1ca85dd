#pragma once
// What `waggle guard install` remembers. The coordinator and the swarm are in git's configuration.
// An agent's name and keys are in its worktree's git directory instead, because `git worktree add`
// copies a worktree's configuration, and two agents would then have one identity.

#include <string>

#include "cli/config/config.h"
#include "cli/process/git.h"

namespace waggle::cli::guard {

// Version 0.2.0 stored settings for the guard alone, so only `for_guard` includes those.
[[nodiscard]] NamedSettings read_settings(const Worktree& worktree, bool for_guard);
// An empty `agent` keeps the worktree's name. Fails with kRejected.
[[nodiscard]] Status store_settings(const Worktree& worktree, const std::string& agent,
                                    const Config& config);
[[nodiscard]] Status remove_settings(const Worktree& worktree);

}  // namespace waggle::cli::guard
