#pragma once

// The section [client] of the configuration. Commands and libraries read it by this one table, so
// that a user's programs seal what the user's commands seal.

#include <cstdint>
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

// For a library: the defaults, then the user's file, then the environment. Other sections of the
// file are not checked. Errors: kNotFound, kRejected.
[[nodiscard]] Result<ClientSettings> load_client_settings();

}  // namespace waggle::cli
