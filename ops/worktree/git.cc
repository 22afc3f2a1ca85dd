#include "ops/worktree/git.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ops/child.h"

namespace waggle::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kCachedWorktreesMax = 1'024;

std::string read_and_close(int file) {
  std::string text;
  char buffer[65'536];
  for (ssize_t got = 0;
       (got = pread(file, buffer, sizeof buffer, static_cast<off_t>(text.size()))) > 0;)
    text.append(buffer, static_cast<std::size_t>(got));
  if (file >= 0) close(file);
  return text;
}

// Empty if git has no answer.
fs::path git_location(const fs::path& directory, const std::string& option) {
  const std::string text = run_git(directory, {"rev-parse", option}).value_or("");
  return text.substr(0, text.rfind('\n'));
}

void set_superproject(Worktree& worktree, const fs::path& main, WorktreePtr above) {
  worktree.prefix = above->prefix + main.lexically_relative(above->root).string() + '/';
  worktree.superproject = std::move(above);
}

void find_superproject(Worktree& worktree) {
  // Git knows the superproject only of a submodule's main worktree.
  const fs::path main = worktree.is_linked()
                            ? git_location(worktree.common_directory, "--show-toplevel")
                            : worktree.root;
  if (!main.has_relative_path()) return;
  WorktreePtr above = worktree_around(main.parent_path());
  if (!above || git_location(main, "--show-superproject-working-tree") != above->root) return;
  set_superproject(worktree, main, std::move(above));
}

WorktreePtr ask_git_for_worktree(const fs::path& directory) {
  const auto ask = [&](const char* first) {
    return output_fields(run_git(directory, {"rev-parse", first, "--git-dir", "--git-common-dir",
                                             "--git-path", "hooks"})
                             .value_or(""),
                         '\n');
  };
  const fs::path base = directory.empty() ? fs::path(".") : directory;
  std::vector<std::string> lines = ask("--show-toplevel");
  if (lines.empty()) {
    // A directory of worktrees often has their bare repository as its `.git`.
    lines = ask("--is-bare-repository");
    if (lines.empty() || lines[0] != "true") return nullptr;
    lines[0] = without_links(base);
  }
  if (lines.size() != 4) return nullptr;
  auto worktree = std::make_shared<Worktree>();
  worktree->root = lines[0];
  worktree->git_directory = without_links(base / lines[1]);
  worktree->common_directory = without_links(base / lines[2]);
  worktree->hooks = without_links(base / lines[3]);
  worktree->relative_hooks = !lines[3].starts_with('/') && lines[3] != lines[2] + "/hooks";
  // With core.worktree, the root can be below `directory`, and the search would never end.
  if (directory.empty() || is_within(directory, worktree->root)) find_superproject(*worktree);
  return worktree;
}

// In a container, git may be missing or distrust the owner. Files must keep their names there.
WorktreePtr worktree_without_git(const fs::path& root) {
  constexpr std::string_view kLink = "gitdir: ";
  const std::string link = first_line_of(root / ".git");
  if (!link.starts_with(kLink) && !is_present(root / ".git/HEAD")) return nullptr;
  auto worktree = std::make_shared<Worktree>();
  worktree->root = root;
  worktree->git_directory =
      without_links(root / (link.starts_with(kLink) ? link.substr(kLink.size()) : ".git"));
  worktree->common_directory =
      without_links(worktree->git_directory / first_line_of(worktree->git_directory / "commondir"));
  if (WorktreePtr above = root.has_relative_path() ? worktree_around(root.parent_path()) : nullptr;
      above && !worktree->is_linked() &&
      is_within(worktree->git_directory, above->git_directory / "modules"))
    set_superproject(*worktree, root, std::move(above));
  return worktree;
}

// The inode of `.git` tells a long-running command that the repository was replaced.
WorktreePtr cached_worktree(const std::string& directory, ino_t marker) {
  thread_local std::map<std::pair<std::string, ino_t>, WorktreePtr> cache;
  if (const auto known = cache.find({directory, marker}); known != cache.end())
    return known->second;
  WorktreePtr worktree = ask_git_for_worktree(directory);
  if (!worktree) worktree = worktree_without_git(directory);
  if (cache.size() >= kCachedWorktreesMax) cache.clear();
  return cache[{directory, marker}] = std::move(worktree);
}

WorktreePtr find_current_worktree() {
  std::error_code ignored;
  WorktreePtr around = worktree_around(fs::current_path(ignored));
  const bool has_root = std::getenv("GIT_WORK_TREE") != nullptr;
  const char* const selected = std::getenv("GIT_DIR");
  // A hook has only GIT_DIR, and git would take whichever directory it is in for the root.
  if (!has_root &&
      (selected == nullptr || (around && fs::equivalent(selected, around->git_directory, ignored))))
    return around;
  return ask_git_for_worktree({});
}

// The roots of the worktree's submodules and of its repository's worktrees.
Result<std::vector<fs::path>> neighbour_roots(const Worktree& worktree) {
  constexpr std::string_view kWorktreeLine = "worktree ";
  const std::string repository = "--git-dir=" + worktree.git_directory.string();
  const auto list = run_git(worktree.root, {repository, "worktree", "list", "--porcelain"});
  if (!list) return std::unexpected(list.error());
  std::vector<fs::path> roots;
  if (is_present(worktree.root / ".gitmodules")) {
    const auto index = run_git(worktree.root, {repository, "ls-files", "--stage", "-z"});
    if (!index) return std::unexpected(index.error());
    for (const std::string& entry : output_fields(*index, '\0'))
      if (entry.starts_with("160000 "))
        roots.push_back(worktree.root / entry.substr(entry.find('\t') + 1));
  }
  for (const std::string& line : output_fields(*list, '\n')) {
    if (line.starts_with(kWorktreeLine))
      roots.push_back(without_links(line.substr(kWorktreeLine.size())));
    if (line == "bare" && !roots.empty()) roots.pop_back();
  }
  return roots;
}

}  // namespace

WorktreePtr worktree_around(const fs::path& path) {
  // Git's answer can only change at a directory that has a `.git`.
  for (std::string rest = path.native() + '/'; rest.contains('/');) {
    rest.resize(rest.rfind('/'));
    if (struct stat marker{}; !rest.ends_with('/') && stat((rest + "/.git").c_str(), &marker) == 0)
      if (WorktreePtr found = cached_worktree(rest.empty() ? "/" : rest, marker.st_ino))
        return found;
  }
  return nullptr;
}

WorktreePtr current_worktree() {
  thread_local WorktreePtr current;
  if (!current) current = find_current_worktree();
  return current;
}

Result<std::vector<WorktreePtr>> related_worktrees() {
  std::vector<WorktreePtr> found = {current_worktree()};
  if (!found.front())
    return failed(Code::kRejected, "the current directory is not in a git repository");
  if (found.front()->hooks.empty()) {
    const Result<std::string> root = run_git({}, {"rev-parse", "--show-toplevel"});
    return root ? failed(Code::kRejected, "the repository's path contains a line break")
                : std::unexpected(root.error());
  }
  for (std::size_t i = 0; i < found.size(); ++i) {
    const WorktreePtr from = found[i];
    if (from->hooks.empty()) continue;
    const Result<std::vector<fs::path>> roots = neighbour_roots(*from);
    if (!roots) return std::unexpected(roots.error());
    for (const fs::path& root : *roots) {
      if (std::ranges::count(found, root, &Worktree::root) > 0) continue;
      // A deleted worktree stays in git's list, and another repository may have taken its place.
      WorktreePtr next = worktree_around(root);
      if (next && next->root == root &&
          (next->common_directory == from->common_directory ||
           (next->superproject && next->superproject->root == from->root)))
        found.push_back(std::move(next));
    }
  }
  return found;
}

ProgramOutput capture_program(const std::vector<std::string>& words) {
  const ChildFiles files{.output = memory_file(""), .errors = memory_file("")};
  const pid_t child = files.output < 0 || files.errors < 0 ? -1 : start_child(words, {}, files);
  const int error = errno;
  int status = -1;
  while (child >= 0 && waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  ProgramOutput result{status, read_and_close(files.output), read_and_close(files.errors)};
  if (child < 0) result.errors = fmt::format("cannot run {}: {}", words[0], std::strerror(error));
  return result;
}

std::vector<std::string> outside_hook(std::vector<std::string> words) {
  std::vector<std::string> unset = {"env"};
  for (const char* name :
       {"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY"})
    if (std::getenv(name) != nullptr) unset.insert(unset.end(), {"-u", name});
  if (unset.size() > 1) words.insert(words.begin(), unset.begin(), unset.end());
  return words;
}

Result<std::string> run_git(const fs::path& directory, const std::vector<std::string>& arguments) {
  std::vector<std::string> words = {"git"};
  if (!directory.empty()) words = outside_hook({"git", "-C", directory.string()});
  words.insert(words.end(), arguments.begin(), arguments.end());
  ProgramOutput result = capture_program(words);
  if (result.status == 0) return std::move(result.output);
  return failed(Code::kRejected,
                "git failed: " + result.errors.substr(0, result.errors.find('\n')));
}

Result<std::string> git_config(const Worktree& worktree, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(),
                   {"--git-dir=" + worktree.git_directory.string(), "config", "--local"});
  return run_git(worktree.root, arguments);
}

std::vector<std::string> output_fields(const std::string& output, char terminator) {
  std::vector<std::string> fields;
  std::istringstream stream(output);
  for (std::string field; std::getline(stream, field, terminator);) fields.push_back(field);
  return fields;
}

fs::path without_links(const fs::path& path) {
  std::error_code error;
  fs::path resolved = fs::weakly_canonical(path, error);
  return error ? path.lexically_normal() : std::move(resolved);
}

bool is_within(const fs::path& path, const fs::path& directory) {
  return std::mismatch(path.begin(), path.end(), directory.begin(), directory.end()).second ==
         directory.end();
}

bool is_present(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(path, ignored));
}

std::string file_text(const fs::path& file) {
  if (std::error_code ignored; !fs::is_regular_file(file, ignored)) return {};
  std::ifstream stream(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(stream), {}};
}

std::string first_line_of(const fs::path& file) {
  const std::string text = file_text(file);
  return text.substr(0, text.find_first_of("\r\n"));
}

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace waggle::cli
