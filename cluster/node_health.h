#pragma once

#include "base/status.h"
#include "cluster/view.h"
#include "runtime/monitoring/observation.h"

namespace waggle::cluster {

// The cluster metrics and health checks of one node. Of these, only a failing database is critical:
// a node without shards is still ready, because it redirects clients.
[[nodiscard]] Observation observe_node(const ReplicaStates& replicas, const ClusterView& view,
                                       const Status& database);

}  // namespace waggle::cluster
