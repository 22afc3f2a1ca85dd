#pragma once

// Reads what `waggle guard install` has stored, for commands and libraries alike. The coordinator
// and the swarm are in git's configuration. An agent's keys are in its worktree's git directory
// instead, because `git worktree add` copies a worktree's configuration, and two agents would then
// have one identity.

#include <filesystem>
#include <string>
#include <string_view>

#include "ops/config/client_settings.h"
#include "ops/worktree/git.h"

namespace waggle::cli::guard {

// The guard's scripts in a repository's common directory.
inline constexpr const char* kTransactionScriptName = "waggle-guard-transaction";
inline constexpr const char* kPreCommitScriptName = "waggle-guard";
// A single quote within a single-quoted word of the shell.
inline constexpr std::string_view kEscapedQuote = R"('\'')";

[[nodiscard]] std::filesystem::path keys_file(const Worktree& worktree);
// The value that default_variable() wrote into the script, or an empty string.
[[nodiscard]] std::string stored_variable(std::string_view script, std::string_view name);
// Only those of this repository's git configuration.
[[nodiscard]] NamedSettings configured_settings(const Worktree& worktree);
// Version 0.2.0 stored settings for the guard alone, so only `for_guard` includes those.
[[nodiscard]] NamedSettings read_settings(const Worktree& worktree, bool for_guard);

// The settings of a library in the current directory. `coordinator` is the address that the program
// has named, if any.
[[nodiscard]] Result<ClientSettings> load_library_settings(const std::string& coordinator);

}  // namespace waggle::cli::guard
