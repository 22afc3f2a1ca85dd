#pragma once

// The [cluster] settings.

#include <cstdint>
#include <string>

namespace waggle::cluster {

inline constexpr std::int64_t kMaxShards = 256;

struct ClusterOptions {
  std::string database;  // libpq connection string; empty for a single coordinator. Never log it.
  bool single_database = false;  // accept a database without synchronous replication
  bool lower_security = false;   // join without protections that the cluster requires so far
  std::string node;              // empty: HOST:PORT
  std::string advertise;         // the host that clients dial; empty: that of the listen address
  std::int64_t shards = 1;       // the minimum
  std::int64_t lease_millis = 5'000;
  std::int64_t checkpoint_bytes = std::int64_t{64} << 20;
};

}  // namespace waggle::cluster
