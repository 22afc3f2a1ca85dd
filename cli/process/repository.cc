#include "cli/process/repository.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>

#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "cli/process/child.h"

namespace waggle::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kLabelNameBytes = 48;

std::string first_line_of(const fs::path& file) {
  const std::string text = file_text(file);
  return text.substr(0, text.find_first_of("\r\n"));
}

bool is_present(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(path, ignored));
}

bool is_link(const fs::path& path) {
  std::error_code ignored;
  return fs::is_symlink(path, ignored);
}

fs::path working_directory() {
  std::error_code ignored;
  return fs::current_path(ignored);
}

fs::path without_links(const fs::path& path) {
  std::error_code error;
  fs::path resolved = fs::weakly_canonical(path, error);
  return error ? path.lexically_normal() : std::move(resolved);
}

std::optional<Worktree> worktree_around(fs::path directory) {
  constexpr std::string_view kLink = "gitdir: ";
  for (;; directory = directory.parent_path()) {
    const fs::path marker = directory / ".git";
    if (is_present(marker / "HEAD")) return Worktree{directory, marker};
    if (const std::string line = first_line_of(marker); line.starts_with(kLink))
      return Worktree{directory, without_links(directory / line.substr(kLink.size()))};
    if (!directory.has_relative_path()) return std::nullopt;
  }
}

// A submodule's files belong to the repository above it, unless the command runs inside it.
std::optional<Worktree> worktree_of(const fs::path& path, const std::optional<Worktree>& current) {
  std::optional<Worktree> found = worktree_around(path);
  while (found && current && found->root != current->root &&
         found->git_directory.string().contains("/modules/") && found->root.has_relative_path())
    found = worktree_around(found->root.parent_path());
  return found;
}

fs::path absolute_path(const std::string& given, PathBase base, const Worktree& worktree) {
  fs::path from_here = working_directory() / given;
  const fs::path from_root = worktree.root / given;
  const fs::path first = *fs::path(given).begin();
  if (base == PathBase::kCurrentDirectory || first == "." || first == "..") return from_here;
  return is_present(from_here) && !is_present(from_root) ? from_here : from_root;
}

Result<std::vector<std::string>> staged_against(const std::string& commit) {
  std::vector<std::string> arguments = {"diff",         "--cached",      "--name-only",
                                        "--no-renames", "--no-relative", "-z"};
  if (!commit.empty()) arguments.insert(arguments.end(), {commit, "--"});
  const Result<std::string> output = run_git(std::move(arguments));
  if (!output) return std::unexpected(output.error());
  std::vector<std::string> paths;
  std::istringstream names(*output);
  for (std::string name; std::getline(names, name, '\0');) paths.push_back(name);
  std::ranges::sort(paths);
  return paths;
}

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace

std::string Worktree::label() const {
  char host[HOST_NAME_MAX + 1] = {};
  (void)gethostname(host, HOST_NAME_MAX);
  CanonicalBytes place;
  place.text(host);
  place.text(root.string());
  const std::string name = root.filename().string();
  return fmt::format("{}#{:08x}",
                     is_utf8(name) && name.size() <= kLabelNameBytes ? name : "worktree",
                     static_cast<std::uint32_t>(place.hash().low));
}

std::optional<Worktree> current_worktree() {
  return worktree_around(working_directory());
}

Environment holder_environment(const std::string& name, bool has_key) {
  return {{"WAGGLE_AGENT", name}, {"WAGGLE_HOLDER", has_key ? name : std::string()}};
}

std::string acting_name(const std::string& given) {
  if (!given.empty()) return given;
  if (std::string name = variable_or_empty("WAGGLE_AGENT"); !name.empty())
    return name == variable_or_empty("WAGGLE_HOLDER") ? std::string() : name;
  const std::optional<Worktree> worktree = current_worktree();
  return worktree ? first_line_of(worktree->agent_file()) : std::string();
}

std::string file_holder_name(const std::string& given) {
  if (std::string name = acting_name(given); !name.empty()) return name;
  if (std::string name = variable_or_empty("WAGGLE_AGENT"); !name.empty()) return name;
  const std::optional<Worktree> worktree = current_worktree();
  return worktree ? worktree->label() : std::string();
}

std::optional<std::string> repository_path(const std::string& given, PathBase base,
                                           FinalLink link) {
  const std::optional<Worktree> current = current_worktree();
  const bool is_absolute = given.starts_with('/');
  if (given.empty() || (!current && !is_absolute)) return given;
  const fs::path written = is_absolute ? fs::path(given) : absolute_path(given, base, *current);
  std::vector<fs::path> candidates;
  if (link == FinalLink::kKeep && written.has_filename() && is_link(written))
    candidates.push_back(without_links(written.parent_path()) / written.filename());
  candidates.push_back(without_links(written));
  // A link that leaves the repository is itself a file of the repository.
  candidates.push_back(written.lexically_normal());
  for (const fs::path& path : candidates) {
    const bool names_link = path.has_filename() && is_link(path);
    const std::optional<Worktree> worktree =
        worktree_of(names_link ? path.parent_path() : path, current);
    if (!worktree) continue;
    std::string relative = path.lexically_relative(worktree->root).string();
    if (std::error_code ignored;
        !names_link && fs::is_directory(path, ignored) && !relative.ends_with('/'))
      relative += '/';
    return relative;
  }
  return std::nullopt;
}

Result<std::string> run_git(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "git");
  const int output = memory_file("");
  const pid_t child = output < 0 ? -1 : start_child(arguments, {}, {.output = output});
  const int error = errno;
  int status = 0;
  while (child >= 0 && waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  std::string text;
  char buffer[65'536];
  for (ssize_t got = 0;
       (got = pread(output, buffer, sizeof buffer, static_cast<off_t>(text.size()))) > 0;)
    text.append(buffer, static_cast<std::size_t>(got));
  if (output >= 0) close(output);
  if (child < 0)
    return failed(Code::kRejected, fmt::format("cannot run git: {}", std::strerror(error)));
  if (status != 0) return failed(Code::kRejected, fmt::format("`git {}` failed", arguments[1]));
  return text;
}

Result<std::vector<std::string>> staged_paths() {
  const std::optional<Worktree> worktree = current_worktree();
  if (!worktree && std::getenv("GIT_DIR") == nullptr)
    return failed(Code::kRejected, "the current directory is not in a git repository");
  Result<std::vector<std::string>> staged = staged_against("");
  if (!staged || !worktree || !is_present(worktree->git_directory / "MERGE_HEAD")) return staged;
  const Result<std::vector<std::string>> own = staged_against("MERGE_HEAD");
  if (!own) return std::unexpected(own.error());
  std::erase_if(*staged,
                [&](const std::string& path) { return !std::ranges::binary_search(*own, path); });
  return staged;
}

std::string file_text(const fs::path& file) {
  if (std::error_code ignored; !fs::is_regular_file(file, ignored)) return {};
  std::ifstream stream(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(stream), {}};
}

}  // namespace waggle::cli
