#pragma once

// The [cluster] settings.

#include <cstdint>
#include <functional>
#include <string>

#include "base/hash.h"

namespace waggle::cluster {

inline constexpr std::int64_t kMaxShards = 256;

// How a command waits for an unavailable database. Nodes do not wait, since they have their own
// retries.
struct OutageWait {
  std::int64_t millis = 0;                                     // for each outage
  std::function<void(const std::string& reason)> on_outage{};  // may be empty
};

// Of the settings that all nodes must share; see cli/config/config_digest.h.
struct SettingDigests {
  Hash128 policies;  // with the roles
  Hash128 schemas;
  Hash128 schedules;
  Hash128 access_rules;
};

struct ClusterOptions {
  std::string database;  // libpq connection string; empty for a single coordinator. Never log it.
  bool single_database = false;  // accept a database without synchronous replication
  bool lower_security = false;   // join without protections that the cluster requires so far
  std::string node;              // empty: HOST:PORT
  std::string advertise;         // the host that clients dial; empty: that of the listen address
  std::int64_t shards = 1;       // the minimum
  std::int64_t lease_millis = 5'000;
  std::int64_t checkpoint_bytes = std::int64_t{64} << 20;
  OutageWait outage_wait{};
  SettingDigests digests{};
};

}  // namespace waggle::cluster
