#pragma once

// The health check `cluster_shard`, which fails while clients cannot reach a shard. When critical,
// it takes the node out of a load balancer. So it is only a warning on the owner of an available
// shard, and on other nodes unless they are at fault or no shard is available.

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "cluster/view.h"
#include "runtime/monitoring/observation.h"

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
