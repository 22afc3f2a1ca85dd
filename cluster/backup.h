#pragma once

// Saves and restores a cluster. Both use only the database, so no node has to be running.

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "cluster/options.h"
#include "memory/snapshot/cluster_snapshot.h"

namespace waggle::cluster {

struct SnapshotRequest {
  StoreKeyPtr key;
  std::string file;
  bool replace = false;
  SnapshotStamp stamp;
  std::string cluster_id{};  // if set, the database must hold this cluster
  std::stop_token stop{};
  // Called before about that many bytes are written. An error ends the snapshot.
  std::function<Status(std::uint64_t bytes)> before_write = [](std::uint64_t) { return Status(); };
  // Called for each shard of which the database has lost writes. An error ends the snapshot.
  std::function<Status(const std::string& evidence)> on_loss =
      [](const std::string& evidence) -> Status { return failed(Code::kStale, evidence); };
  // From an earlier snapshot. They reveal a loss that no node has noticed yet.
  std::vector<ClusterManifest::Shard> earlier_shards{};
};
// Saves all shards as they were at one moment, with every write acknowledged so far. It builds
// temporary copies of them beside the file.
[[nodiscard]] Result<ClusterSnapshot> save_cluster(const ClusterOptions& options,
                                                   const SnapshotRequest& request);
// Saves one shard as a single coordinator's snapshot.
[[nodiscard]] Result<CheckedSnapshot> save_shard(const ClusterOptions& options, std::int64_t shard,
                                                 const SnapshotRequest& request);

struct RestoredCluster {
  std::string id;
  ClusterSnapshot snapshot;
};
// Creates a cluster with a new id, encrypted with `key`. The database must hold no cluster, or only
// an unfinished restore. No node can join until the restore is complete.
[[nodiscard]] Result<RestoredCluster> restore_cluster(const ClusterOptions& options,
                                                      const StoreKeyPtr& key,
                                                      const std::string& file,
                                                      const StoreKeyPtr& file_key);

}  // namespace waggle::cluster
