#include "cli/guard/hooks.h"

#include <algorithm>
#include <cstring>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/guard/files.h"
#include "cli/guard/scripts.h"
#include "cli/guard/shell_text.h"
#include "cli/process/output.h"

namespace waggle::cli::guard {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kShebang = "#!/bin/sh\n";
constexpr std::string_view kHuskyHooks = ".husky/_";
constexpr std::string_view kExcludeComment = "# Added by `waggle guard install`.\n";
// What remains without the call in the wrapper that version 0.2.0 put in place of some hooks.
constexpr std::string_view kOldWrapper = R"sh(#!/bin/sh
if [ -x "$0.before-waggle" ]; then exec "$0.before-waggle" "$@"; fi
)sh";

bool is_executable(const fs::path& file) {
  return access(file.c_str(), X_OK) == 0;
}

// Editing through a link would change a file that other hooks or repositories use.
bool is_plain_file(const fs::path& file) {
  std::error_code ignored;
  return fs::is_regular_file(fs::symlink_status(file, ignored));
}

bool can_take_call(const fs::path& file) {
  return !is_present(file) ||
         (is_plain_file(file) && is_executable(file) && is_shell_script(file_text(file)));
}

bool is_husky_directory(const fs::path& directory) {
  return directory.filename() == "_" && is_present(directory / "h");
}

bool is_lefthook_script(const fs::path& file) {
  return file_text(file).contains("call_lefthook run");
}

bool may_serve_other_repositories(const fs::path& directory,
                                  const std::vector<WorktreePtr>& related) {
  return std::ranges::none_of(related, [&](const WorktreePtr& worktree) {
    return is_within(directory, worktree->root) || is_within(directory, worktree->common_directory);
  });
}

Status add_call(const fs::path& file, const Hook& hook) {
  const std::string before = is_present(file) ? file_text(file) : std::string(kShebang);
  const std::string after = with_call(before, hook.call);
  return after == before ? Status() : replace_file(file, after);
}

Status remove_call(const fs::path& file, const Hook& hook) {
  const std::string before = file_text(file);
  if (!is_plain_file(file) || !before.contains(hook.call)) return {};
  const std::string after = without_part(before, hook.call);
  const fs::path wrapped = file.parent_path() / "pre-commit.before-waggle";
  if (after == kOldWrapper && is_present(wrapped)) return rename_file(wrapped, file);
  return after == kShebang || after == kOldWrapper ? remove_file(file) : replace_file(file, after);
}

// An untracked hook would be committed, stashed or cleaned away, and block `git worktree remove`.
Status set_ignored(const Worktree& worktree, const fs::path& file, bool ignored) {
  if (!is_within(file, worktree.root) || is_within(file, worktree.common_directory)) return {};
  std::string entry = fmt::format("\n{}/", kExcludeComment);
  for (const char c : file.lexically_relative(worktree.root).string()) {
    if (std::string_view("\\*?[").contains(c)) entry += '\\';
    entry += c;
  }
  entry += '\n';
  const fs::path exclude = without_links(worktree.common_directory / "info/exclude");
  const std::string text = file_text(exclude);
  if (text.contains(entry) == ignored) return {};
  return replace_file(exclude, ignored ? text + entry : without_part(text, entry));
}

std::string cannot_edit_text(const fs::path& file) {
  return fmt::format(
      "'{}' is a link or not an executable shell script; move it, and run "
      "it from a shell script of that name",
      file.string());
}

// Git ignores the hook if it is new and inside the worktree.
Status add_ignored_hook(const Worktree& worktree, const fs::path& directory, const Hook& hook) {
  const fs::path file = directory / hook.name;
  const bool is_own = without_part(file_text(file), hook.call) == kShebang;
  if (is_own && !is_executable(file))
    if (Status removed = remove_file(file); !removed) return removed;
  if (!can_take_call(file)) return failed(Code::kRejected, cannot_edit_text(file));
  if (is_lefthook_script(file))
    say(
        fmt::format("lefthook manages '{}'; run `waggle guard install` again after each `lefthook "
                    "install` or change to its configuration",
                    file.string()));
  if (is_own || !is_present(file))
    if (Status ignored = set_ignored(worktree, file, true); !ignored) return ignored;
  return add_call(file, hook);
}

bool uses_husky(const Worktree& worktree) {
  return worktree.hooks == worktree.root / kHuskyHooks || is_present(worktree.root / ".husky") ||
         file_text(worktree.root / "package.json").contains(R"("husky")");
}

// Hook managers rewrite their scripts, so the call goes into the file that they run for the user.
// Empty if the guard cannot edit that file.
fs::path user_hook_file(const Worktree& worktree, const Hook& hook) {
  fs::path file = worktree.hooks / hook.name;
  if (is_husky_directory(worktree.hooks)) {
    file = worktree.hooks.parent_path() / hook.name;
    return !is_present(file) || is_plain_file(file) ? file : fs::path();
  }
  if (file_text(file).contains("# File generated by pre-commit")) file += ".legacy";
  return can_take_call(file) && !is_lefthook_script(file) ? file : fs::path();
}

Status register_hook(const Worktree& worktree, const Hook& hook) {
  const fs::path file = user_hook_file(worktree, hook);
  return file.empty() ? Status() : add_call(file, hook);
}

Status remove_from_directory(const fs::path& directory, const Hook& hook) {
  // pre-commit and lefthook rename the hooks that they replace.
  for (const char* suffix : {"", ".legacy", ".old"})
    if (Status removed = remove_call(directory / fmt::format("{}{}", hook.name, suffix), hook);
        !removed)
      return removed;
  return is_husky_directory(directory) ? remove_call(directory.parent_path() / hook.name, hook)
                                       : Status();
}

// The check does not depend on these hooks, so they are added only where they disturb nothing.
Status add_optional_hooks(const Worktree& worktree, const std::vector<WorktreePtr>& related) {
  if (may_serve_other_repositories(worktree.hooks, related)) return {};
  // Hooks in the project's files reach the other worktrees through a commit.
  if (worktree.relative_hooks && (worktree.is_linked() || &worktree != related.front().get()))
    return {};
  // Version 0.2.0 wrapped some hooks, and edited those of hook managers.
  Status done = remove_from_directory(worktree.hooks, kPreCommitHook);
  if (done) done = register_hook(worktree, kPreCommitHook);
  if (done && worktree.relative_hooks) done = register_hook(worktree, kCheckoutHook);
  return done;
}

}  // namespace

Status add_transaction_hook(const Worktree& worktree) {
  if (worktree.hooks.empty()) return failed(Code::kRejected, hook_problem(worktree));
  // Installing or uninstalling husky moves core.hooksPath between these two directories.
  // Neither is needed yet, so a failure there is not an error.
  if (uses_husky(worktree)) {
    for (const Hook* hook : {&kTransactionHook, &kCheckoutHook})
      (void)add_ignored_hook(worktree, without_links(worktree.root / kHuskyHooks), *hook);
    (void)add_ignored_hook(worktree, without_links(worktree.common_directory / "hooks"),
                           kTransactionHook);
  }
  return add_ignored_hook(worktree, worktree.hooks, kTransactionHook);
}

Status add_hooks(const Worktree& worktree, const std::vector<WorktreePtr>& related) {
  Status added = add_transaction_hook(worktree);
  if (added) added = check_git_version();
  if (added) return add_optional_hooks(worktree, related);
  if (worktree.hooks.empty()) return added;
  const fs::path fallback = user_hook_file(worktree, kPreCommitHook);
  if (fallback.empty() || !add_call(fallback, kPreCommitHook)) return added;
  return failed(added.error().code,
                added.error().text + " (until then, the guard checks only `git commit`)");
}

Status remove_hooks(const Worktree& worktree, const std::vector<WorktreePtr>& related) {
  const fs::path husky = worktree.root / kHuskyHooks;
  for (const fs::path& directory :
       {worktree.hooks, without_links(worktree.common_directory / "hooks"), without_links(husky)}) {
    if (directory.empty() || may_serve_other_repositories(directory, related)) continue;
    Status done = remove_from_directory(directory, kTransactionHook);
    if (done) done = set_ignored(worktree, directory / kTransactionHook.name, false);
    // Calls that reached another agent's files through a commit leave them the same way.
    const bool is_theirs = worktree.is_linked() && &worktree != related.front().get() &&
                           is_within(directory, worktree.root);
    for (const Hook* hook : {&kPreCommitHook, &kCheckoutHook})
      if (done && !is_theirs) done = remove_from_directory(directory, *hook);
    if (!done) return done;
  }
  Status done = remove_call(husky / kCheckoutHook.name, kCheckoutHook);
  if (done) done = set_ignored(worktree, without_links(husky) / kCheckoutHook.name, false);
  if (rmdir(husky.c_str()) == 0) (void)rmdir(husky.parent_path().c_str());
  return done;
}

Status check_git_version() {
  if (strverscmp(run_git({}, {"version"}).value_or("").c_str(), "git version 2.28") >= 0) return {};
  return failed(Code::kRejected, "git before 2.28 has no reference-transaction hook; upgrade git");
}

std::string hook_problem(const Worktree& worktree) {
  if (worktree.hooks.empty()) return "git cannot read this worktree";
  const std::string script = file_text(kTransactionHook.script_file(worktree));
  if (script.empty())
    return is_present(kPreCommitHook.script_file(worktree))
               ? "the guard is from an earlier version, which checks at most `git commit`"
               : "the guard is not installed";
  if (!script.ends_with(kTransactionHook.script))
    return "the guard's script was edited, or is from another version";
  const fs::path file = worktree.hooks / kTransactionHook.name;
  const std::string text = file_text(file);
  if (!is_executable(file)) return fmt::format("'{}' is missing or not executable", file.string());
  if (is_shell_script(text) && text == with_call(text, kTransactionHook.call)) return {};
  return can_take_call(file) ? fmt::format("'{}' does not start with the guard", file.string())
                             : cannot_edit_text(file);
}

void warn_if_unchecked(const WorktreePtr& worktree) {
  if (!worktree || worktree->hooks.empty() ||
      !is_present(kTransactionHook.script_file(worktree->outermost())))
    return;
  if (const std::string problem = hook_problem(*worktree); !problem.empty())
    say(fmt::format("the guard misses commits in '{}': {}; run `waggle guard install`",
                    worktree->root.string(), problem));
}

}  // namespace waggle::cli::guard
