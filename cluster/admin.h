#pragma once

// The work behind the `waggle cluster` commands. They talk only to the database.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "cluster/options.h"
#include "cluster/view.h"
#include "memory/encryption/store_key.h"

namespace waggle::cluster {

struct ClusterStatus {
  std::string id;
  ClusterView view;
  std::map<std::int64_t, std::vector<std::string>> swarms{};  // by shard
  std::int64_t security = 0;                                  // required of a starting node
  std::map<std::string, NodeSettings> settings{};             // by node
  std::string problem{};  // why the database confirms no writes, if that is so
};
[[nodiscard]] Result<ClusterStatus> read_status(const ClusterOptions& options);

struct Drained {
  std::size_t shards = 0;
  std::string warning;  // if no node reaches a new owner, but none is known to be better
};
// Waits until other nodes serve the node's shards and their ports have been probed. The node stays
// drained until it restarts. The drain goes on after kTimeout, and may after kUnknown.
[[nodiscard]] Result<Drained> drain_node(const ClusterOptions& options, const std::string& name,
                                         Millis timeout);
[[nodiscard]] Status cancel_drain(const ClusterOptions& options, const std::string& name);

// Starts the move unless it is under way, and waits until both shards serve again. Returns the
// shard that the swarm was on, which is `target` if there was nothing to do. After kTimeout it goes
// on.
[[nodiscard]] Result<std::int64_t> move_swarm(const ClusterOptions& options, const SwarmId& swarm,
                                              std::int64_t target, Millis timeout);
// Returns the cancelled move. An empty `swarm` matches any.
[[nodiscard]] Result<MoveRow> cancel_move(const ClusterOptions& options, const std::string& swarm);
// With `force`, the cluster forgets the names of the shard's deleted and scheduled swarms.
[[nodiscard]] Status remove_shard(const ClusterOptions& options, std::int64_t shard, bool force);

struct ImportedShard {
  std::int64_t shard = 0;
  std::size_t swarms = 0;
};
// Copies a stopped coordinator's store, with its history, into a new shard.
[[nodiscard]] Result<ImportedShard> import_store(const ClusterOptions& options,
                                                 const StoreKeyPtr& key, const std::string& path,
                                                 const StoreKeyPtr& source_key);

}  // namespace waggle::cluster
