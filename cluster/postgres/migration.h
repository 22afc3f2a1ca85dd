#pragma once

// Upgrades the schema. A new cluster is created at version 1 and upgraded like an existing one.

#include <cstdint>

#include "cluster/postgres/connection.h"

namespace waggle::cluster {

inline constexpr std::int64_t kSchemaVersion = 2;

// Does nothing if the schema is current. Nodes that run on version 1 keep working, but cannot start
// again.
[[nodiscard]] Status migrate_schema(Connection& database);

}  // namespace waggle::cluster
