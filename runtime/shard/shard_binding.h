#pragma once

// Makes a CoordinatorRuntime serve one shard of a cluster for one term.

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "memory/rocksdb_store.h"

namespace waggle {

class ServerKeys;

struct ShardBinding {
  std::unique_ptr<RocksdbStore> store;  // its commits go through the shard's log
  bool new_epoch = false;
  std::shared_ptr<ServerKeys> keys;
  // Blocks until a write that begins now has proved that this node still owns the shard.
  std::function<Status()> confirm_ownership;
  // True while the lease is overdue. Must not block.
  std::function<bool()> lease_lapsed;
  // Whether the shard can serve the swarm; nothing while that is being looked up. Must not block.
  std::function<std::optional<Status>(const SwarmId&)> screen;
  // Added to the coordinator's status.
  std::function<std::vector<NamedCount>()> counters;
};

}  // namespace waggle
