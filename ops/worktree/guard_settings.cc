#include "ops/worktree/guard_settings.h"

#include <fmt/format.h>

namespace waggle::cli::guard {

namespace fs = std::filesystem;

fs::path keys_file(const Worktree& worktree) {
  return worktree.git_directory / "waggle-keys";
}

std::string stored_variable(std::string_view script, std::string_view name) {
  const std::string assignment = fmt::format("export {}='", name);
  const std::size_t start = script.find(assignment);
  if (start == std::string_view::npos) return {};
  script.remove_prefix(start + assignment.size());
  for (std::string value; script.contains('\''); value += '\'') {
    const std::size_t quote = script.find('\'');
    value += script.substr(0, quote);
    if (!script.substr(quote).starts_with(kEscapedQuote)) return value;
    script.remove_prefix(quote + kEscapedQuote.size());
  }
  return {};
}

NamedSettings configured_settings(const Worktree& worktree) {
  NamedSettings settings;
  // --git-dir would make git read a repository that it distrusts.
  if (worktree.hooks.empty()) return settings;
  // Starting git takes longer than the rest of a short command.
  if (!file_text(worktree.common_directory / "config").contains("waggle")) return settings;
  const auto entries =
      git_config(worktree, {"-z", "--get-regexp", R"(^waggle\.(coordinator|swarm)$)"});
  for (const std::string& entry : output_fields(entries.value_or(""), '\0'))
    if (const std::size_t end = entry.find('\n'); end != std::string::npos)
      settings[entry.starts_with("waggle.swarm") ? "client.swarm" : "client.coordinator"] =
          entry.substr(end + 1);
  return settings;
}

NamedSettings read_settings(const Worktree& worktree, bool for_guard) {
  // A submodule's files are claimed in the swarm of its superproject.
  NamedSettings settings =
      worktree.superproject ? read_settings(*worktree.superproject, for_guard) : NamedSettings();
  settings.merge(configured_settings(worktree));
  const fs::path old_script = worktree.common_directory / kPreCommitScriptName;
  const bool installed = is_present(worktree.common_directory / kTransactionScriptName);
  if (worktree.hooks.empty()) return settings;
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

Result<ClientSettings> load_library_settings(const std::string& coordinator) {
  std::error_code ignored;
  const WorktreePtr worktree = worktree_around(fs::current_path(ignored));
  NamedSettings repository = worktree ? read_settings(*worktree, false) : NamedSettings();
  Result<ClientSettings> settings = load_client_settings(repository);
  if (settings &&
      drop_foreign_keys(repository, coordinator.empty() ? settings->coordinator : coordinator))
    return load_client_settings(repository);
  return settings;
}

}  // namespace waggle::cli::guard
