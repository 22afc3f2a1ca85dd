#pragma once

// The statements on the cluster as a whole: its nodes, its shards and the placement of swarms.

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "cluster/postgres/connection.h"
#include "cluster/view.h"

namespace waggle::cluster {

// Placements are permanent. Beyond this many, new swarms go to shard 0 without being recorded.
inline constexpr std::int64_t kMaxPlacements = 100'000;

class Catalog {
 public:
  // Borrows the connection.
  explicit Catalog(Connection& database) : database_(database) {}

  [[nodiscard]] Result<ClusterView> read_view();

  // Adds or updates the node's row, which counts as alive for `lifetime`.
  [[nodiscard]] Status report(const NodeRow& node, Millis lifetime);
  // Also forgets nodes that have been gone for a day.
  [[nodiscard]] Status remove_node(std::string_view name);
  [[nodiscard]] Status set_draining(std::string_view name, bool draining);

  [[nodiscard]] Status ensure_shards(std::int64_t count);
  // Atomically adds a shard that starts from an uploaded checkpoint, and places its swarms.
  [[nodiscard]] Status add_shard(std::int64_t shard, const CheckpointInfo& checkpoint,
                                 const std::vector<SwarmId>& swarms);
  // Deposes all owners. Their successors start new epochs from what the database holds.
  [[nodiscard]] Status accept_rollback();

  // The swarm's shard, confirmed by a write. A new swarm goes to the shard with the fewest.
  [[nodiscard]] Result<std::int64_t> place(const SwarmId& swarm);
  [[nodiscard]] Result<std::map<SwarmId, std::int64_t>> read_placements();

 private:
  Connection& database_;
};

}  // namespace waggle::cluster
