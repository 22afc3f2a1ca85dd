#include "cli/guard/settings.h"

#include <chrono>
#include <thread>

#include <fmt/format.h>

#include "cli/guard/files.h"
#include "cli/guard/scripts.h"
#include "cli/guard/shell_text.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli::guard {
namespace {

namespace fs = std::filesystem;

fs::path keys_file(const Worktree& worktree) {
  return worktree.git_directory / "waggle-keys";
}

Result<std::string> git_config(const Worktree& worktree, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(),
                   {"--git-dir=" + worktree.git_directory.string(), "config", "--local"});
  return run_git(worktree.root, arguments);
}

NamedSettings configured_settings(const Worktree& worktree) {
  NamedSettings settings;
  // --git-dir would make git read a repository that it distrusts.
  if (worktree.hooks.empty()) return settings;
  const auto entries =
      git_config(worktree, {"-z", "--get-regexp", R"(^waggle\.(coordinator|swarm)$)"});
  for (const std::string& entry : output_fields(entries.value_or(""), '\0'))
    if (const std::size_t end = entry.find('\n'); end != std::string::npos)
      settings[entry.starts_with("waggle.swarm") ? "client.swarm" : "client.coordinator"] =
          entry.substr(end + 1);
  return settings;
}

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

NamedSettings read_settings(const Worktree& worktree, bool for_guard) {
  // A submodule's files are claimed in the swarm of its superproject.
  NamedSettings settings =
      worktree.superproject ? read_settings(*worktree.superproject, for_guard) : NamedSettings();
  settings.merge(configured_settings(worktree));
  const fs::path old_script = kPreCommitHook.script_file(worktree);
  const bool installed = is_present(kTransactionHook.script_file(worktree));
  if (worktree.hooks.empty()) {
    if (installed)
      say(fmt::format("ignoring the guard's settings, because git is missing or cannot read '{}'",
                      worktree.root.string()));
    return settings;
  }
  if (!installed && !(for_guard && is_present(old_script))) return settings;
  const auto read = [&](const char* name, const fs::path& file, const char* variable) {
    if (std::string value = stored_variable(file_text(file), variable); !value.empty())
      settings[name] = std::move(value);
  };
  read("client.coordinator", old_script, "WAGGLE_COORDINATOR");
  read("client.swarm", old_script, "WAGGLE_SWARM");
  read("client.key", keys_file(worktree), "WAGGLE_KEY");
  read("client.coordinator_key", keys_file(worktree), "WAGGLE_COORDINATOR_KEY");
  return settings;
}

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
