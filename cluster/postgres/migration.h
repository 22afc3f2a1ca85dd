#pragma once

// Upgrades the schema. A new cluster is created at version 1 and upgraded like an existing one.

#include <cstdint>

#include "cluster/postgres/connection.h"

namespace waggle::cluster {

inline constexpr std::int64_t kSchemaVersion = 4;

// Does nothing if the schema is current. Otherwise it fails while a node is running.
[[nodiscard]] Status migrate_schema(Connection& database);

}  // namespace waggle::cluster
