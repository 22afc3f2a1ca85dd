#pragma once

// What `waggle` is set to: flags > WAGGLE_* environment > file > defaults. Every setting stands
// once in a table (config.cc, and ops/config/client_settings.cc) that reads files and environment
// and also writes `waggle config default`, so none can be missing from one of them.
//
// A file is TOML. An unknown key or a wrong type is an error that names file, line and what was
// expected; nothing is skipped on the quiet.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/status.h"
#include "cli/process/log.h"
#include "cluster/options.h"
#include "coordinator/agent_limits.h"
#include "features/tasks/limits.h"
#include "gateway/http/settings.h"
#include "memory/log/history_limits.h"
#include "ops/config/client_settings.h"
#include "ops/config/config_file.h"
#include "protocol/rounds/schedule.h"
#include "resolver/policy.h"

namespace waggle::cli {

struct Config : ClientSettings {
  // [coordinator]
  std::string listen = "tcp://127.0.0.1:4600";
  std::string data;                      // empty: default_data_directory()
  bool sync = true;                      // durability = "sync", else "written"
  std::uint16_t broadcast_port_low = 0;  // 0: any free port
  std::uint16_t broadcast_port_high = 0;
  std::uint64_t disk_reserve_bytes = std::uint64_t{256} << 20;
  std::uint64_t memory_budget_bytes = 0;  // 0: a share of the limit
  std::string serve_key;                  // file of the secret key; empty: without keys
  std::string authorized_keys;            // file; empty: "authorized_keys" beside serve_key
  std::string store_key;                  // file of a secret key; empty: the store is not encrypted
  std::string access_log;                 // file; empty: none
  std::string access_rules;               // file; empty: everybody may everything
  std::vector<std::string> accept_relays;
  std::vector<std::string> allowed_users;
  int io_threads = 0;  // 0: by the number of cores
  // [limits]
  std::uint64_t state_bytes_max = std::uint64_t{1} << 30;
  std::uint64_t detached_bytes_max = std::uint64_t{16} << 30;
  std::uint64_t tombstones_max = 100'000;
  std::int64_t tombstone_age_millis = std::int64_t{24} * 3600 * 1000;
  std::int64_t ended_task_millis = limits::kEndedTaskMillis;
  std::uint64_t ended_task_bytes = limits::kEndedTaskBytes;
  HistoryLimits history;
  AgentLimits limits;  // of each agent
  std::size_t peer_queue_bytes = limits::kPeerQueueBytes;
  // [timing]
  std::int64_t heartbeat_millis = 5'000;
  std::int64_t round_timeout_millis = 10'000;
  // [cluster]
  cluster::ClusterOptions cluster;
  // [snapshots]
  struct Snapshots {
    std::string directory;  // empty: none are scheduled
    std::int64_t interval_millis = 3'600'000;
    std::int64_t keep = 24;
  } snapshots;
  // [http]
  gateway::http::Settings http;
  // [log]
  LogSettings log;
  // [[policy]]
  Policies policies;
  std::map<std::string, Json> policy_sections;  // as they were written, by prefix
  // [[schedule]]
  std::vector<Schedule> schedules;

  [[nodiscard]] std::string authorized_keys_file() const;
};

// Sets what the file names. Errors: kRejected, "FILE:LINE: ...".
[[nodiscard]] Status apply_document(const ConfigDocument& document, const std::string& path,
                                    Config& config);
// Sets what the WAGGLE_* environment names; an empty variable counts as absent.
[[nodiscard]] Status apply_environment(Config& config);
// Sets "section.name" from a command-line value.
[[nodiscard]] Status apply_setting(std::string_view name, const std::string& text, Config& config);

// Defaults, then the file (`path`, or WAGGLE_CONFIG, or the default file if it exists), then the
// environment. `used` gets the path of the file that was read, or nothing. The settings of a git
// `repository` override the file, unless `path` names it.
[[nodiscard]] Result<Config> load_config(const std::optional<std::string>& path,
                                         std::string* used = nullptr,
                                         const NamedSettings& repository = {});

// A commented file with every setting at its default, which checks.
[[nodiscard]] std::string default_config_text();

// What a command that this one starts needs in order to reach the same coordinator.
[[nodiscard]] std::vector<std::pair<std::string, std::string>> environment_of(const Config& config);

}  // namespace waggle::cli
