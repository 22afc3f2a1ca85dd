#pragma once

// The section [client] of the configuration. Commands and libraries read it by this one table, so
// that a user's programs seal what the user's commands seal.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/status.h"

namespace waggle::cli {

template <typename Target>
struct ConfigSetting;

struct ClientSettings {
  std::string coordinator;  // see coordinator_or_default()
  std::string swarm = "default";
  std::int64_t timeout_millis = 5'000;
  bool timeout_given = false;
  std::string key;                      // file of the secret key; empty: without keys
  std::string coordinator_key;          // file of the coordinator's public key
  std::vector<std::string> group_keys;  // files; the first that is for a key seals
};

[[nodiscard]] std::vector<ConfigSetting<ClientSettings>> client_setting_table();

// Values by "section.name".
using NamedSettings = std::map<std::string, std::string>;

// Applies the settings of a git repository's guard. Fails with kRejected.
[[nodiscard]] Status apply_repository(const NamedSettings& repository, ClientSettings& settings);
// Another coordinator than the repository's would not accept its keys. Returns true if it has
// removed them.
bool drop_foreign_keys(NamedSettings& repository, const std::string& coordinator);

// For a library: the defaults, then the user's file, then the environment. The repository's
// settings override the file, unless WAGGLE_CONFIG names it. Other sections of the file are not
// checked. Errors: kNotFound, kRejected.
[[nodiscard]] Result<ClientSettings> load_client_settings(const NamedSettings& repository = {});

}  // namespace waggle::cli
