#pragma once

// A snapshot of a whole cluster in one file. It holds an ordinary snapshot of each shard, and one
// whose only row is a manifest that binds them by their digests. Each is encrypted separately.
//
//   cluster  := magic shard_snapshot+ manifest_snapshot manifest_offset(8) magic
//   magic    := "WGLCLUS\r\n\x1a\n"
//   manifest := format, cluster id, signed security, placements as JSON, shard count, shard+
//   shard    := size, digest(32), signed generation, signed last log entry

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "memory/snapshot/snapshot_file.h"

namespace waggle {

inline constexpr std::string_view kClusterSnapshotMagic = "WGLCLUS\r\n\x1a\n";

struct ClusterManifest {
  struct Shard {
    FileRange range;
    ChainHash digest{};
    std::int64_t generation = 0;  // with `seq`, the end of the shard's log
    std::int64_t seq = 0;
  };

  std::string cluster;        // the id of the saved cluster
  std::int64_t security = 0;  // see cluster/security.h
  std::string placements;     // a JSON array, which only the database interprets
  std::vector<Shard> shards{};
};

[[nodiscard]] std::string encode_manifest(const ClusterManifest& manifest);
[[nodiscard]] Result<ClusterManifest> decode_manifest(std::string_view bytes);

// Writes the end of the file. The magic and the shards must have been written.
[[nodiscard]] Status write_manifest(const ClusterManifest& manifest, const SnapshotStamp& stamp,
                                    const StoreKeyPtr& key, const SnapshotSink& sink);

// Consumes nothing. False also if the file cannot be read.
[[nodiscard]] bool is_cluster_snapshot(SnapshotInput& input);
// Does not verify the shards.
[[nodiscard]] Result<ClusterManifest> read_cluster_manifest(const std::string& file,
                                                            const StoreKeyPtr& key);

struct ClusterSnapshot {
  ClusterManifest manifest;
  std::uint64_t bytes = 0;
  std::vector<CheckedSnapshot> shards{};
};
// Verifies every byte. Fails like check_snapshot(), and with kRejected for any other kind of file.
[[nodiscard]] Result<ClusterSnapshot> check_cluster_snapshot(SnapshotInput& input,
                                                             const std::stop_token& stop = {});
[[nodiscard]] Result<ClusterSnapshot> check_cluster_snapshot(const std::string& file,
                                                             const StoreKeyPtr& key,
                                                             const std::stop_token& stop = {});

}  // namespace waggle
