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

// The security of a cluster that only nodes of schema version 1 have joined. The number is stored.
inline constexpr std::int64_t kSecurityUnknown = -1;

class Catalog {
 public:
  // Borrows the connection.
  explicit Catalog(Connection& database) : database_(database) {}

  [[nodiscard]] Result<ClusterView> read_view();

  // Adds or updates the node's row, which counts as alive for `lifetime`.
  [[nodiscard]] Status report(const NodeRow& node, const NodeSettings& settings, Millis lifetime);
  // By name. Omits the rows of schema version 1, which have none.
  [[nodiscard]] Result<std::map<std::string, NodeSettings>> read_settings();
  // Also forgets nodes that have been gone for a day.
  [[nodiscard]] Status remove_node(std::string_view name);
  [[nodiscard]] Status set_draining(std::string_view name, bool draining);

  // From now on, only nodes with this protocol and format can report or take a shard. Fails while
  // others run, and if the cluster has a newer format.
  [[nodiscard]] Status require_version(const NodeVersion& version);

  // The protections that a starting node must have, or kSecurityUnknown.
  [[nodiscard]] Result<std::int64_t> read_security();
  // Returns false if the value is no longer `expected`.
  [[nodiscard]] Result<bool> replace_security(std::int64_t expected, std::int64_t security);

  // Puts in force each of these settings whose present digest the node has had, or with `replace`
  // all of them.
  [[nodiscard]] Status record_guards(std::string_view node, const Digests& guards, bool replace);
  // The names of the settings in force that the node neither has nor has had.
  [[nodiscard]] Result<std::vector<std::string>> lacking_guards(std::string_view node,
                                                                const Digests& guards);

  // How many connections this role may open to this database.
  [[nodiscard]] Result<std::int64_t> read_connection_limit();
  [[nodiscard]] Status ensure_shards(std::int64_t count);
  // Atomically adds a shard that starts from an uploaded checkpoint, and places its swarms.
  [[nodiscard]] Status add_shard(std::int64_t shard, const CheckpointInfo& checkpoint,
                                 const std::vector<SwarmId>& swarms,
                                 const std::vector<SwarmId>& deleted);
  // Returns false unless it is the last shard, is not needed by a move, and has no live swarm.
  // Without `force` it must have no deleted or pinned names either.
  [[nodiscard]] Result<bool> remove_shard(std::int64_t shard, bool force);
  // Whether a copy of that generation is of a shard that was removed. A shard can also be missing
  // because the database lost it.
  [[nodiscard]] Result<bool> was_removed(std::int64_t shard, std::int64_t generation);
  // Deposes all owners. Their successors start new epochs from what the database holds.
  [[nodiscard]] Status accept_rollback();

  // The swarm's shard. For an unknown name, it briefly reserves the shard with the fewest swarms.
  [[nodiscard]] Result<Placement> locate(const SwarmId& swarm);
  // Only reads. An unknown name gets a fixed shard that cannot be predicted without the cluster's
  // id, so the result does not show whether the swarm exists.
  [[nodiscard]] Result<std::int64_t> peek(const SwarmId& swarm);
  // Like locate(), but the reservation does not expire.
  [[nodiscard]] Result<Placement> pin(const SwarmId& swarm);
  // Also works on schema version 1.
  [[nodiscard]] Result<std::map<SwarmId, Placement>> read_placements();

 private:
  Connection& database_;
};

}  // namespace waggle::cluster
