#pragma once
// Runs git, and asks it about worktrees.

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"

namespace waggle::cli {

struct Worktree;
using WorktreePtr = std::shared_ptr<const Worktree>;

// All paths are absolute and have no symbolic links.
struct Worktree {
  std::filesystem::path root;
  std::filesystem::path git_directory;     // its own
  std::filesystem::path common_directory;  // shared by all worktrees of the repository
  std::filesystem::path hooks;             // empty if git cannot read the repository
  bool relative_hooks = false;             // each worktree has its own directory of hooks
  WorktreePtr superproject;                // null unless this is a submodule
  std::string prefix;                      // a submodule's path in outermost(), ending with '/'

  [[nodiscard]] bool is_linked() const { return git_directory != common_directory; }
  [[nodiscard]] const Worktree& outermost() const {
    return superproject ? superproject->outermost() : *this;
  }
};

// The innermost worktree that contains an absolute path, or null. The path need not exist. Git is
// asked once per worktree.
[[nodiscard]] WorktreePtr worktree_around(const std::filesystem::path& path);
// The worktree that GIT_DIR and GIT_WORK_TREE select, or else that of the current directory.
[[nodiscard]] WorktreePtr current_worktree();
// All existing worktrees of the current repository and of its submodules, the current one first.
[[nodiscard]] Result<std::vector<WorktreePtr>> related_worktrees();

struct ProgramOutput {
  int status = 0;  // from waitpid(), or -1 if the program did not start
  std::string output;
  std::string errors;
};
[[nodiscard]] ProgramOutput capture_program(const std::vector<std::string>& words);
// Makes a command line run without the variables that tie a hook to its own repository.
[[nodiscard]] std::vector<std::string> outside_hook(std::vector<std::string> words);

// Returns git's output, or fails with kRejected and its message. With an empty `directory`, git
// uses the caller's repository and index.
[[nodiscard]] Result<std::string> run_git(const std::filesystem::path& directory,
                                          const std::vector<std::string>& arguments);
// Runs `git config --local` with these arguments.
[[nodiscard]] Result<std::string> git_config(const Worktree& worktree,
                                             std::vector<std::string> arguments);
[[nodiscard]] std::vector<std::string> output_fields(const std::string& output, char terminator);

[[nodiscard]] std::filesystem::path without_links(const std::filesystem::path& path);
// True for the directory itself too. Compares only the names.
[[nodiscard]] bool is_within(const std::filesystem::path& path,
                             const std::filesystem::path& directory);
// True for a dangling symbolic link too.
[[nodiscard]] bool is_present(const std::filesystem::path& path);
// Both are empty if the file cannot be read.
[[nodiscard]] std::string file_text(const std::filesystem::path& file);
[[nodiscard]] std::string first_line_of(const std::filesystem::path& file);
[[nodiscard]] std::string variable_or_empty(const char* name);

}  // namespace waggle::cli
