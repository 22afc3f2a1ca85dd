#pragma once
// The git worktree in which a command runs, and the names of its files as claims know them.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "cli/process/child.h"

namespace waggle::cli {

struct Worktree {
  std::filesystem::path root;
  std::filesystem::path git_directory;  // its own, not the one that all worktrees share

  // Holds the name that `waggle guard install --as` gave to the agent that works here.
  [[nodiscard]] std::filesystem::path agent_file() const { return git_directory / "waggle-agent"; }
  // Stands for an agent without a name. No other worktree has the same label.
  [[nodiscard]] std::string label() const;
};

// The worktree that contains the current directory.
[[nodiscard]] std::optional<Worktree> current_worktree();

// What a command under `--as NAME` gets. A key decides which agent acts, so with one the name only
// labels claims. WAGGLE_HOLDER then repeats it.
[[nodiscard]] Environment holder_environment(const std::string& name, bool has_key);

// `given`, or else WAGGLE_AGENT, or else the name of the current worktree's agent. Empty if there
// is none, or if WAGGLE_AGENT is only a label.
[[nodiscard]] std::string acting_name(const std::string& given);
// The same, but a label counts, and the worktree's label is the last resort.
[[nodiscard]] std::string file_holder_name(const std::string& given);

// Where a path starts that does not begin with "/", "./" or "../". With kRoot, a path that exists
// only in the current directory starts there.
enum class PathBase : std::uint8_t { kRoot, kCurrentDirectory };
// Whether a path that ends in a symbolic link names the link, as in git, or its target.
enum class FinalLink : std::uint8_t { kKeep, kFollow };
// Converts a path or pattern to one from its repository's root. Returns nothing if it is outside.
[[nodiscard]] std::optional<std::string> repository_path(const std::string& given, PathBase base,
                                                         FinalLink link = FinalLink::kKeep);

// Runs git and returns its output. Fails with kRejected.
[[nodiscard]] Result<std::string> run_git(std::vector<std::string> arguments);
// The files that the next commit changes, without those that a merge only brings in.
[[nodiscard]] Result<std::vector<std::string>> staged_paths();

// Empty if the file cannot be read.
[[nodiscard]] std::string file_text(const std::filesystem::path& file);

}  // namespace waggle::cli
