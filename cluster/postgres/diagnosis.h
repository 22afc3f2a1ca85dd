#pragma once

// Explains why a database that answers reads confirms no writes.

#include <string>

#include "cluster/postgres/connection.h"

namespace waggle::cluster {

// Returns an empty string if nothing seems wrong. It only reads, so it never waits for a replica.
// With `needs_replication`, settings under which the nodes refuse to write count as a problem.
[[nodiscard]] Result<std::string> diagnose_database(Connection& database, bool needs_replication);

}  // namespace waggle::cluster
