// `waggle guard status`.

#include <utility>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/guard/hooks.h"
#include "cli/guard/scripts.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"

namespace waggle::cli {
namespace {

struct GuardState {
  std::string commits;  // "checked", "unchecked" or "refused"
  std::string reason;
};

// Runs the real hook as git does. The guard is its first command, and ends it after a probe.
GuardState probe_guard(const Worktree& worktree, std::int64_t timeout_millis) {
  if (const std::string problem = guard::hook_problem(worktree); !problem.empty())
    return {"unchecked", problem + "; run `waggle guard install`"};
  if (const Status recent = guard::check_git_version(); !recent)
    return {"unchecked", recent.error().text};
  if (variable_or_empty("WAGGLE_GUARD") == "off") return {"unchecked", "WAGGLE_GUARD is off"};
  const ProgramOutput probe = capture_program(outside_hook(
      {"sh", "-c",
       R"(cd "$1" && echo '0 0 HEAD' | GIT_DIR=$2 WAGGLE_TIMEOUT=$3 WAGGLE_GUARD=probe "$4" prepared)",
       "sh", worktree.root.string(), worktree.git_directory.string(),
       fmt::format("{}ms", timeout_millis),
       (worktree.hooks / guard::kTransactionHook.name).string()}));
  if (probe.output == "checked 0\n" || probe.output == "checked 4\n") return {"checked", ""};
  return {probe.output.starts_with("checked ") ? "refused" : "unchecked",
          to_utf8(probe.errors.substr(0, probe.errors.find('\n')))};
}

}  // namespace

int guard_status(const CommandLine& line, const Config& config) {
  const Result<std::vector<WorktreePtr>> related = related_worktrees();
  if (!related) return fail(related.error(), line.json);
  CommandLine hook_line;  // a hook has none of this command's flags
  hook_line.run = guard_status;
  bool all_checked = true;
  Json::Array items;
  TableRows rows = {{"WORKTREE", "AGENT", "SWARM", "COMMITS"}};
  for (const WorktreePtr& worktree : *related) {
    set_acting_worktree(worktree);
    const Result<Config> settings = command_config(hook_line);
    if (!settings) return fail_usage(settings.error().text, line.json);
    const auto [commits, reason] = probe_guard(*worktree, config.timeout_millis);
    const std::string root = to_utf8(worktree->root.string());
    const std::string agent = file_holder_name("");
    all_checked = all_checked && commits == "checked";
    items.push_back(Json::object({{"path", root},
                                  {"agent", agent},
                                  {"swarm", settings->swarm},
                                  {"coordinator", settings->coordinator},
                                  {"commits", commits}}));
    if (!reason.empty()) items.back().set("reason", reason);
    rows.push_back({root, agent, settings->swarm,
                    reason.empty() ? commits : fmt::format("{}: {}", commits, reason)});
  }
  const int printed = print_report(
      Report{Json::object({{"ok", all_checked}, {"worktrees", std::move(items)}}), table(rows)},
      line.json);
  return all_checked ? printed : kExitFailure;
}

}  // namespace waggle::cli
