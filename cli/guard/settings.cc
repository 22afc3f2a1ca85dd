#include "cli/guard/settings.h"

#include <chrono>
#include <thread>

#include <fmt/format.h>

#include "cli/guard/files.h"
#include "cli/guard/shell_text.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli::guard {
namespace {

namespace fs = std::filesystem;

// One agent's setup must not move the others to another swarm.
Status check_shared_settings(const Worktree& worktree, const Config& config) {
  const NamedSettings stored = read_settings(worktree, true);
  const NamedSettings inherited =
      worktree.superproject ? read_settings(*worktree.superproject, true) : NamedSettings();
  for (const auto& [name, value] : NamedSettings{
           {"swarm", config.swarm}, {"coordinator", coordinator_or_default(config.coordinator)}}) {
    const auto earlier = stored.find("client." + name);
    if (earlier == stored.end() || earlier->second == value) continue;
    if (inherited.contains(earlier->first) || (name == "swarm" && worktree.is_linked()))
      return failed(
          Code::kRejected,
          fmt::format("all worktrees and submodules share the guard, which uses {0} '{1}'; "
                      "give that {0}, or change it for all of them from the main worktree",
                      name, earlier->second));
  }
  return {};
}

// Agents install at the same time, and git fails instead of waiting for the configuration's lock.
Status store_shared_setting(const Worktree& worktree, const std::string& name,
                            const std::string& value) {
  constexpr int kAttempts = 20;
  const std::string earlier = read_settings(worktree, true)["client." + name];
  for (int attempt = 1; configured_settings(worktree)["client." + name] != value; ++attempt) {
    const auto stored = git_config(worktree, {"--replace-all", "--", "waggle." + name, value});
    if (stored) break;
    if (attempt == kAttempts) return to_status(stored);
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  if (!earlier.empty() && earlier != value)
    say(fmt::format("replacing {} '{}' for all worktrees", name, earlier));
  return {};
}

}  // namespace

Status store_settings(const Worktree& worktree, const std::string& agent, const Config& config) {
  Status done = check_shared_settings(worktree, config);
  if (done) done = store_shared_setting(worktree, "swarm", config.swarm);
  if (done)
    done =
        store_shared_setting(worktree, "coordinator", coordinator_or_default(config.coordinator));
  if (done && !agent.empty()) done = replace_file(agent_file(worktree), agent + '\n');
  if (!done) return done;
  if (config.key.empty() || config.coordinator_key.empty()) return remove_file(keys_file(worktree));
  return replace_file(keys_file(worktree),
                      default_variable("WAGGLE_KEY", fs::absolute(config.key).string()) +
                          default_variable("WAGGLE_COORDINATOR_KEY",
                                           fs::absolute(config.coordinator_key).string()));
}

Status remove_settings(const Worktree& worktree) {
  Status done = remove_file(keys_file(worktree));
  if (done) done = remove_file(agent_file(worktree));
  if (!done || configured_settings(worktree).empty()) return done;
  return to_status(git_config(worktree, {"--remove-section", "waggle"}));
}

}  // namespace waggle::cli::guard
