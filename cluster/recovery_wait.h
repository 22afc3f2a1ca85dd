#pragma once

#include "cluster/postgres/connection.h"

namespace waggle::cluster {

// Right after a database outage, all nodes look dead and all leases expired. If the command has
// waited through one, this gives the nodes a few seconds to report again.
[[nodiscard]] Status await_recovery(Connection& database, const Dialer& dialer, Instant deadline);

}  // namespace waggle::cluster
