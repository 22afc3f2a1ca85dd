#pragma once
// The worktree for which a command acts, and the names of its agent and files as claims know them.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "ops/child.h"
#include "ops/worktree/git.h"

namespace waggle::cli {

// The worktree whose agent and settings the command uses: that of the files that it names, or else
// the current one. It is set before the command starts any thread.
[[nodiscard]] WorktreePtr acting_worktree();
void set_acting_worktree(WorktreePtr worktree);

// Holds the name that `waggle guard install --as` gave to the worktree's agent.
[[nodiscard]] std::filesystem::path agent_file(const Worktree& worktree);

// What a command under `--as NAME` gets. A key decides which agent acts, so with one the name only
// labels claims. WAGGLE_HOLDER then repeats it.
[[nodiscard]] Environment holder_environment(const std::string& name, bool has_key);

// `given`, or else WAGGLE_AGENT, or else the name of the acting worktree's agent. Empty if there
// is none, or if WAGGLE_AGENT is only a label.
[[nodiscard]] std::string acting_name(const std::string& given);
// The same, but a label counts, and a label that no other worktree has is the last resort.
[[nodiscard]] std::string file_holder_name(const std::string& given);

// Where a path starts that does not begin with "/", "./" or "../".
enum class PathBase : std::uint8_t { kRoot, kCurrentDirectory };
// Whether a path that ends in a symbolic link names the link, as in git, or its target.
enum class FinalLink : std::uint8_t { kKeep, kFollow };

struct RepositoryFile {
  WorktreePtr worktree;  // null for a relative path that was given outside any repository
  std::string path;      // from the root of the outermost superproject
  bool is_file = false;  // it exists, and is no directory
};
// Resolves a path or pattern. Returns nothing if it is outside all repositories.
[[nodiscard]] std::optional<RepositoryFile> locate_file(const std::string& given, PathBase base,
                                                        FinalLink link = FinalLink::kKeep);
// The path to claim for it, with the file mark if it names an existing file.
[[nodiscard]] std::optional<std::string> path_to_claim(const std::string& given);

// Sets the acting worktree for a claim on these paths. Fails with kRejected if they are in several
// repositories, or if a claim being taken would miss the file that its path evidently means.
[[nodiscard]] Status act_on_claimed_paths(const std::vector<std::string>& paths, bool taking);

}  // namespace waggle::cli
