#include "ops/config/client_settings.h"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/config/setting.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

Status set_group_keys(ClientSettings& config, const RawValue& raw) {
  std::vector<std::string> files;
  if (const auto* list = std::get_if<std::vector<std::string>>(&raw.value)) {
    files = *list;
  } else if (const auto* text = std::get_if<std::string>(&raw.value); text && !raw.typed) {
    for (std::size_t at = 0; at <= text->size();) {
      const std::size_t end = std::min(text->find(':', at), text->size());
      files.push_back(text->substr(at, end - at));
      at = end + 1;
    }
  } else if (!std::holds_alternative<std::vector<std::int64_t>>(raw.value) ||
             !std::get<std::vector<std::int64_t>>(raw.value).empty()) {
    return expected_but("files such as [\"~/.config/waggle/team.group\"]", raw);
  }
  config.group_keys.clear();
  for (const std::string& file : files) {
    if (file.empty()) return expected_but("non-empty file names", raw);
    config.group_keys.push_back(expand_home(file));
  }
  return {};
}

}  // namespace

std::vector<ConfigSetting<ClientSettings>> client_setting_table() {
  return {
      {"client", "coordinator", "WAGGLE_COORDINATOR", "\"tcp://127.0.0.1:4600\"",
       "Coordinator endpoint for all commands except `serve`. Separate cluster nodes with commas.\n"
       "Unless it is set, commands and Python refuse a coordinator that another person runs.",
       [](ClientSettings& config, const RawValue& raw) {
         Status set =
             set_text(config.coordinator, raw, kEndpointExample, check_coordinator_address);
         // A command passes its address on to its children, also if its user has named none.
         if (config.coordinator == kDefaultCoordinator &&
             std::getenv("WAGGLE_DEFAULT_ADDRESS") != nullptr)
           config.coordinator.clear();
         return set;
       }},
      {"client", "swarm", "WAGGLE_SWARM", "\"default\"", "Swarm that commands operate on.",
       [](ClientSettings& config, const RawValue& raw) {
         return set_text(config.swarm, raw, "a name such as \"default\"", check_swarm_id);
       }},
      {"client", "timeout", "WAGGLE_TIMEOUT", "\"5s\"",
       "Request timeout, including the time to connect. Unless it is set, it starts again whenever "
       "a transfer makes progress. `waggle sync` has its own default.",
       [](ClientSettings& config, const RawValue& raw) {
         config.timeout_given = true;
         return store(as_duration(raw, 1, 24 * kConfigHour), config.timeout_millis);
       }},
      {"client", "key", "WAGGLE_KEY", "\"\"",
       "Secret key file of this agent or client. Required if the coordinator has a key.",
       [](ClientSettings& config, const RawValue& raw) {
         return set_file(config.key, raw, "~/.config/waggle/planner.key");
       }},
      {"client", "coordinator_key", "WAGGLE_COORDINATOR_KEY", "\"\"",
       "The coordinator's public key file, used to verify its identity.",
       [](ClientSettings& config, const RawValue& raw) {
         return set_file(config.coordinator_key, raw, "~/.config/waggle/coordinator.key.pub");
       }},
      {"client", "group_keys", "WAGGLE_GROUP_KEYS", "[]",
       "Group key files, from `waggle keys group`, for end-to-end encryption of values. The first\n"
       "matching key encrypts, and all decrypt. In the environment, separate files with ':'.",
       set_group_keys},
  };
}

Status apply_repository(const NamedSettings& repository, ClientSettings& settings) {
  if (repository.empty()) return {};
  const bool was_named = settings.coordinator == kDefaultCoordinator;
  for (const ConfigSetting<ClientSettings>& row : client_setting_table()) {
    const auto stored = repository.find(fmt::format("{}.{}", row.section, row.name));
    if (stored == repository.end()) continue;
    const auto& [name, text] = *stored;
    if (const Status set = row.set(settings, {text, fmt::format("'{}'", text), false}); !set)
      return failed(Code::kRejected, fmt::format("section [waggle] of git's configuration: {}: {}",
                                                 name, set.error().text));
  }
  // `guard install` stores the address even if the user gave none.
  if (!was_named && !repository.contains("client.key") &&
      settings.coordinator == kDefaultCoordinator)
    settings.coordinator.clear();
  return {};
}

bool drop_foreign_keys(NamedSettings& repository, const std::string& coordinator) {
  const auto installed = repository.find("client.coordinator");
  if (installed == repository.end() || installed->second == coordinator) return false;
  repository.erase("client.coordinator_key");
  return repository.erase("client.key") > 0;
}

Result<ClientSettings> load_client_settings(const NamedSettings& repository) {
  const std::vector<ConfigSetting<ClientSettings>> table = client_setting_table();
  const std::string path = user_config_path();
  const Result<ConfigDocument> document = path.empty() ? ConfigDocument() : read_config_file(path);
  if (!document) return std::unexpected(document.error());
  const char* const named = std::getenv("WAGGLE_CONFIG");
  const bool file_wins = named != nullptr && *named != '\0';
  ClientSettings settings;
  if (const Status set = file_wins ? apply_repository(repository, settings) : Status(); !set)
    return std::unexpected(set.error());
  for (const ConfigSection& section : *document) {
    if (section.name != "client") continue;
    for (const ConfigItem& item : section.items) {
      const auto row = std::ranges::find(table, item.name, &ConfigSetting<ClientSettings>::name);
      if (row == table.end())
        return failed(Code::kRejected,
                      fmt::format("{}:{}: unknown key '{}' in [client]; run `waggle config check`",
                                  path, item.line, item.name));
      if (const Status set = apply_item(*row, item, path, settings); !set)
        return std::unexpected(set.error());
    }
  }
  if (const Status set = file_wins ? Status() : apply_repository(repository, settings); !set)
    return std::unexpected(set.error());
  if (const Status set = apply_variables(table, settings); !set)
    return std::unexpected(set.error());
  return settings;
}

}  // namespace waggle::cli
