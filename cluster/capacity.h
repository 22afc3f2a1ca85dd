#pragma once

// Compares the database connections that a cluster needs with those that the database allows.

#include <cstdint>
#include <string>

#include "cluster/postgres/catalog.h"

namespace waggle::cluster {

// For a cluster with at least `shards` shards and `new_nodes` more nodes than now. A
// shortage is an error if the cluster would gain shards, and otherwise a warning.
// Returns the warning, which is empty if there are enough connections.
[[nodiscard]] Result<std::string> check_capacity(Catalog& catalog, std::int64_t shards,
                                                 std::int64_t new_nodes);

}  // namespace waggle::cluster
