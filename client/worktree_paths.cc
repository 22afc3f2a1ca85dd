#include "client/worktree_paths.h"

#include <filesystem>

#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"

namespace waggle {
namespace {

// Where `.git` is a file, this may be a submodule, whose paths start at a root further up.
bool is_worktree_directory(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code ignored;
  for (fs::path root = fs::current_path(ignored);; root = root.parent_path()) {
    const fs::file_status git = fs::status(root / ".git", ignored);
    if (fs::exists(git) && fs::is_directory(fs::symlink_status(root / path, ignored))) return true;
    if (fs::is_directory(git) || !root.has_relative_path()) return false;
  }
}

}  // namespace

void mark_directories(ClaimRequest& request) {
  if (request.verb != ClaimVerb::kTake || !is_path_claim(request.pattern) ||
      !check_claimed_paths(request))
    return;
  std::vector<std::string> paths =
      request.paths.empty() ? std::vector{request.pattern} : request.paths;
  for (std::string& path : paths) {
    path.erase(0, kPathClaims.size());
    if (path.contains('.') && is_worktree_directory(path)) path += '/';
  }
  (void)set_claimed_paths(request, paths);
}

}  // namespace waggle
