#pragma once

// Decides which shards should change hands. Every node computes the same plan from the same view,
// and carries out the moves of the shards that it owns.

#include <cstdint>
#include <map>
#include <string>

#include "cluster/view.h"

namespace waggle::cluster {

// Maps shards to their next owners. Shards leave draining or troubled nodes at once. Otherwise one
// shard moves at a time, until the nodes' shard counts differ by at most one.
[[nodiscard]] std::map<std::int64_t, std::string> plan_moves(const ClusterView& view);

}  // namespace waggle::cluster
