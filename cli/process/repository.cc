#include "cli/process/repository.h"

#include <climits>
#include <cstdlib>

#include <fmt/format.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "cli/process/output.h"
#include "features/claims/path_pattern.h"

namespace waggle::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kLabelNameBytes = 48;

WorktreePtr worktree_of_named_files;

bool is_link(const fs::path& path) {
  std::error_code ignored;
  return path.has_filename() && fs::is_symlink(path, ignored);
}

fs::path working_directory() {
  std::error_code ignored;
  return fs::current_path(ignored);
}

bool is_bare_path(const std::string& given) {
  const std::string first = given.substr(0, given.find('/'));
  return !first.empty() && first != "." && first != "..";
}

std::string unmarked_path(const std::string& given) {
  return given.substr(given.starts_with(kFileMark) ? kFileMark.size() : 0);
}

std::string worktree_label(const Worktree& worktree) {
  if (worktree.superproject && !worktree.is_linked()) return worktree_label(*worktree.superproject);
  char host[HOST_NAME_MAX + 1] = {};
  (void)gethostname(host, HOST_NAME_MAX);
  CanonicalBytes place;
  place.text(host);
  place.text(worktree.root.string());
  const std::string name = worktree.root.filename().string();
  return fmt::format("{}#{:08x}",
                     is_utf8(name) && name.size() <= kLabelNameBytes ? name : "worktree",
                     static_cast<std::uint32_t>(place.hash().low));
}

std::string worktree_agent(const Worktree& worktree) {
  std::string name = first_line_of(agent_file(worktree));
  if (!name.empty() || !worktree.superproject || worktree.is_linked()) return name;
  return worktree_agent(*worktree.superproject);
}

std::optional<RepositoryFile> file_in_worktree(const fs::path& path, const WorktreePtr& current) {
  const bool names_link = is_link(path);
  WorktreePtr worktree = worktree_around(names_link ? path.parent_path() : path);
  // A worktree that GIT_DIR selects has no `.git` by which to find it.
  if (current && worktree != current && is_within(path, current->root) &&
      (!worktree || is_within(current->root, worktree->root)))
    worktree = current;
  if (!worktree || !is_within(path, worktree->root)) return std::nullopt;
  std::string name = worktree->prefix + path.lexically_relative(worktree->root).string();
  std::error_code ignored;
  const fs::file_status status = fs::symlink_status(path, ignored);
  if (fs::is_directory(status) && !name.ends_with('/')) name += '/';
  return RepositoryFile{std::move(worktree), std::move(name),
                        names_link || fs::is_regular_file(status)};
}

// What exists never changes the meaning of a path, but it can show that another file was meant.
Status check_path_from_root(const std::string& given) {
  const WorktreePtr current = current_worktree();
  if (!current || !is_bare_path(given) || working_directory() == current->root) return {};
  const std::string advice = fmt::format(
      "'{0}' starts at the repository's root; write './{0}' to start at the current directory",
      printable(given, 200));
  const bool exists_here = is_present(given);
  if (exists_here && !is_present(current->root / given)) return failed(Code::kRejected, advice);
  if (exists_here || !is_present(current->root / given.substr(0, given.find('/')))) say(advice);
  return {};
}

}  // namespace

WorktreePtr acting_worktree() {
  return worktree_of_named_files ? worktree_of_named_files : current_worktree();
}

void set_acting_worktree(WorktreePtr worktree) {
  worktree_of_named_files = std::move(worktree);
}

fs::path agent_file(const Worktree& worktree) {
  return worktree.git_directory / "waggle-agent";
}

Environment holder_environment(const std::string& name, bool has_key) {
  return {{"WAGGLE_AGENT", name}, {"WAGGLE_HOLDER", has_key ? name : std::string()}};
}

std::string acting_name(const std::string& given) {
  if (!given.empty()) return given;
  if (std::string name = variable_or_empty("WAGGLE_AGENT"); !name.empty())
    return name == variable_or_empty("WAGGLE_HOLDER") ? std::string() : name;
  const WorktreePtr worktree = acting_worktree();
  return worktree ? worktree_agent(*worktree) : std::string();
}

std::string file_holder_name(const std::string& given) {
  if (std::string name = acting_name(given); !name.empty()) return name;
  if (std::string name = variable_or_empty("WAGGLE_AGENT"); !name.empty()) return name;
  const WorktreePtr worktree = acting_worktree();
  return worktree ? worktree_label(*worktree) : std::string();
}

std::optional<RepositoryFile> locate_file(const std::string& given, PathBase base, FinalLink link) {
  if (given.empty()) return RepositoryFile{};
  const WorktreePtr current = current_worktree();
  const bool from_root = current && base == PathBase::kRoot && is_bare_path(given);
  const fs::path written = (from_root ? current->root : working_directory()) / given;
  std::optional<RepositoryFile> file;
  if (link == FinalLink::kKeep && is_link(written))
    file = file_in_worktree(without_links(written.parent_path()) / written.filename(), current);
  if (!file) file = file_in_worktree(without_links(written), current);
  // A link that leaves the repository is itself a file of the repository.
  if (!file) file = file_in_worktree(written.lexically_normal(), current);
  if (!file && !current && !given.starts_with('/')) return RepositoryFile{nullptr, given};
  return file;
}

std::optional<std::string> path_to_claim(const std::string& given) {
  const bool marked = given.starts_with(kFileMark);
  const std::optional<RepositoryFile> file = locate_file(unmarked_path(given), PathBase::kRoot);
  if (!file) return std::nullopt;
  return marked || file->is_file ? std::string(kFileMark) + file->path : file->path;
}

Status act_on_claimed_paths(const std::vector<std::string>& paths, bool taking) {
  WorktreePtr first;
  for (const std::string& path : paths) {
    const std::string given = unmarked_path(path);
    if (Status meant = taking ? check_path_from_root(given) : Status(); !meant) return meant;
    const std::optional<RepositoryFile> file = locate_file(given, PathBase::kRoot);
    if (!file || !file->worktree) continue;
    if (!first) first = file->worktree;
    if (first->outermost().common_directory != file->worktree->outermost().common_directory)
      return failed(
          Code::kRejected,
          fmt::format("'{}' is in another repository; claim it separately", printable(given, 200)));
  }
  set_acting_worktree(std::move(first));
  return {};
}

}  // namespace waggle::cli
