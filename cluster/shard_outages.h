#pragma once

// The health check `cluster_shard`, which fails while clients cannot reach a shard. It is critical,
// and so makes a node unready, only on the nodes that are part of the problem: the others still
// serve the remaining shards.

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "cluster/view.h"
#include "runtime/observation.h"

namespace waggle::cluster {

class ShardOutages {
 public:
  // Takes each view in turn. `self` is the name of this node.
  void update(const ClusterView& view, std::string_view self, Instant now);
  // One for each shard.
  [[nodiscard]] const std::vector<HealthCheck>& checks() const { return checks_; }

 private:
  std::map<std::int64_t, Instant> since_;  // of the shards that are out
  std::vector<HealthCheck> checks_;
};

}  // namespace waggle::cluster
