#include "cli/guard/changes.h"

#include <set>

namespace waggle::cli::guard {
namespace {

namespace fs = std::filesystem;

using PathSet = std::set<std::string>;

constexpr std::string_view kSubmoduleMode = "160000";

Result<std::string> raw_diff(const fs::path& directory, const std::string& from,
                             const std::string& to) {
  return run_git(directory, {"diff", "--raw", "-z", "--no-abbrev", "--no-renames", "--no-relative",
                             "--ignore-submodules=none", from, to, "--"});
}

std::string empty_tree(const fs::path& directory) {
  const std::string line =
      run_git(directory, {"hash-object", "-t", "tree", "/dev/null"}).value_or("");
  return line.substr(0, line.find('\n'));
}

// Each change is ":OLD_MODE NEW_MODE OLD_ID NEW_ID STATUS" followed by a path.
PathSet paths_in_diff(const std::string& diff, const fs::path& root, const std::string& prefix) {
  PathSet paths;
  const std::vector<std::string> fields = output_fields(diff, '\0');
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    const std::string path = prefix + fields[i + 1];
    paths.insert(path);
    const std::vector<std::string> change = output_fields(fields[i], ' ');
    const auto is_submodule = [&](std::size_t side) {
      return change[side].ends_with(kSubmoduleMode);
    };
    if (change.size() < 4 || (!is_submodule(0) && !is_submodule(1))) continue;
    // A claim with a final slash covers only what is inside the directory.
    paths.insert(path + "/.git");
    const fs::path submodule = root / fields[i + 1];
    if (!is_present(submodule / ".git")) continue;
    const auto tree = [&](std::size_t side) {
      return is_submodule(side) ? change[side + 2] : empty_tree(submodule);
    };
    // Fails if the submodule has not fetched both commits.
    if (const Result<std::string> inner = raw_diff(submodule, tree(0), tree(1)))
      paths.merge(paths_in_diff(*inner, submodule, path + '/'));
  }
  return paths;
}

}  // namespace

Result<std::vector<std::string>> changed_paths(const Worktree& worktree,
                                               const std::string& commit) {
  const std::string target = commit.empty() ? "--cached" : commit;
  Result<std::string> diff = raw_diff({}, "HEAD", target);
  if (!diff) diff = raw_diff({}, empty_tree({}), target);  // the branch has no commit yet
  if (!diff) return std::unexpected(diff.error());
  PathSet paths = paths_in_diff(*diff, worktree.root, worktree.prefix);
  for (const std::string& parent :
       output_fields(file_text(worktree.git_directory / "MERGE_HEAD"), '\n')) {
    diff = raw_diff({}, parent, target);
    if (!diff) return std::unexpected(diff.error());
    const PathSet own = paths_in_diff(*diff, worktree.root, worktree.prefix);
    std::erase_if(paths, [&](const std::string& path) { return !own.contains(path); });
  }
  return std::vector<std::string>(paths.begin(), paths.end());
}

}  // namespace waggle::cli::guard
