#pragma once
// The guard's shell code. A hook may be under version control or serve many repositories, so it
// only gets a call of a script in the git directory, and does nothing where that script is absent.

#include <filesystem>
#include <string_view>

#include "ops/worktree/guard_settings.h"

namespace waggle::cli::guard {

struct Hook {
  std::string_view name;
  std::string_view call;  // DO NOT CHANGE: installed hooks are recognized by this text
  std::string_view script_name;
  std::string_view script;

  [[nodiscard]] std::filesystem::path script_file(const Worktree& worktree) const {
    return worktree.common_directory / script_name;
  }
};

// Checks every commit, whichever command makes it. Hook managers leave this hook alone.
extern const Hook kTransactionHook;
// Lets `git commit` fail before it runs other hooks and asks for a message.
extern const Hook kPreCommitHook;
// Extends the guard to a new worktree that has its own directory of hooks.
extern const Hook kCheckoutHook;

[[nodiscard]] Status write_scripts(const Worktree& worktree);
[[nodiscard]] Status remove_scripts(const Worktree& worktree);

}  // namespace waggle::cli::guard
