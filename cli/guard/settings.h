#pragma once
// Stores and removes the settings that ops/worktree/guard_settings.h reads.

#include <string>

#include "cli/config/config.h"
#include "ops/worktree/guard_settings.h"

namespace waggle::cli::guard {

// An empty `agent` keeps the worktree's name. Fails with kRejected.
[[nodiscard]] Status store_settings(const Worktree& worktree, const std::string& agent,
                                    const Config& config);
[[nodiscard]] Status remove_settings(const Worktree& worktree);

}  // namespace waggle::cli::guard
