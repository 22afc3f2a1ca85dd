// `waggle guard install`.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/guard/hooks.h"
#include "cli/guard/scripts.h"
#include "cli/guard/settings.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

constexpr std::int64_t kProbeMillis = 2'000;

void warn_if_unreachable(Config config) {
  config.timeout_millis = std::min(config.timeout_millis, kProbeMillis);
  if (const auto client = dial(config); !client)
    say("the guard refuses commits until it can reach the coordinator: " + client.error().text);
}

Status add_guard(const Worktree& worktree, const std::vector<WorktreePtr>& related) {
  Status done = guard::write_scripts(worktree);
  if (done) done = guard::add_hooks(worktree, related);
  if (!done) return done;
  const std::string problem = guard::hook_problem(worktree);
  return problem.empty() ? Status() : failed(Code::kRejected, problem);
}

Status remove_guard(const Worktree& worktree, const std::vector<WorktreePtr>& related) {
  // Without the scripts nothing is checked, even if a hook cannot be changed.
  Status done = guard::remove_scripts(worktree);
  if (done) done = guard::remove_settings(worktree);
  return done ? guard::remove_hooks(worktree, related) : done;
}

// A failure in one worktree does not keep the change from the others.
Status change_guard(const std::vector<WorktreePtr>& related, bool installing) {
  std::string failures;
  for (const WorktreePtr& worktree : related)
    if (const Status done = (installing ? add_guard : remove_guard)(*worktree, related); !done)
      failures += fmt::format("{}cannot {} the guard in '{}': {}", failures.empty() ? "" : "; ",
                              installing ? "install" : "remove", worktree->root.string(),
                              done.error().text);
  return failures.empty() ? Status() : failed(Code::kRejected, std::move(failures));
}

}  // namespace

int install_guard(const CommandLine& line, const Config& config) {
  const std::string agent = line.arguments.text("agent");
  if (line.arguments.has("agent"))
    if (const Status valid = check_agent_id(agent); !valid)
      return fail_usage("--as: " + valid.error().text, line.json);
  const Result<std::vector<WorktreePtr>> related = related_worktrees();
  if (!related) return fail(related.error(), line.json);
  const Worktree& current = *related->front();
  // Called by the guard's scripts, which must not store the identity of whoever runs git.
  if (variable_or_empty("WAGGLE_GUARD") == "extend") {
    const Status added = guard::add_transaction_hook(current);
    return added ? kExitDone : fail(added.error(), line.json);
  }
  const bool installing = !line.arguments.flag("remove");
  const std::string name = file_holder_name(agent);
  Status done = installing ? guard::store_settings(current, agent, config) : Status();
  if (done) done = change_guard(*related, installing);
  if (!done) return fail(done.error(), line.json);
  if (installing) warn_if_unreachable(config);
  if (line.json) {
    const Json out =
        Json::object({{"hook", (current.hooks / guard::kTransactionHook.name).string()},
                      {"installed", installing},
                      {"agent", name}});
    return print_json(out) ? kExitDone : kExitFailure;
  }
  say(installing
          ? fmt::format("the guard checks the commits of all worktrees against swarm '{}' at {}; "
                        "this worktree is {}",
                        config.swarm, coordinator_or_default(config.coordinator), name)
          : "the guard no longer checks commits in any worktree");
  if (installing && current.relative_hooks)
    say("each worktree has its own hooks, because core.hooksPath is relative; commit any changed "
        "hooks, and run `waggle guard status` after adding a worktree");
  return kExitDone;
}

}  // namespace waggle::cli
