#include "memory/snapshot/cluster_snapshot.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "memory/store_format.h"

namespace waggle {
namespace {

constexpr std::uint64_t kManifestFormat = 1;
// The manifest's offset, and the magic again.
constexpr std::size_t kClusterTrailerBytes = 8 + kClusterSnapshotMagic.size();

std::unexpected<Error> damaged_cluster_snapshot(const std::string& file, std::string_view text) {
  return failed(Code::kCorrupt, fmt::format("{}: {}; {}", file, text, kSnapshotRemedy));
}

Result<FileRange> find_manifest(SnapshotInput& input) {
  const std::string& file = input.name();
  const Result<std::uint64_t> size = input.make_seekable();
  if (!size) return std::unexpected(size.error());
  if (*size < kClusterTrailerBytes) return damaged_cluster_snapshot(file, "is truncated");
  const std::uint64_t end = *size - kClusterTrailerBytes;
  if (const Status found = input.select({end, kClusterTrailerBytes}); !found)
    return std::unexpected(found.error());
  const std::string trailer = input.peek(kClusterTrailerBytes);
  const std::uint64_t offset = ByteReader("trailer", trailer).fixed64();
  if (!trailer.ends_with(kClusterSnapshotMagic) || offset > end)
    return damaged_cluster_snapshot(file, "is truncated, or damaged at its end");
  return FileRange{offset, end - offset};
}

Result<ClusterManifest> read_manifest(SnapshotInput& input, FileRange range) {
  const std::string& file = input.name();
  if (const Status found = input.select(range); !found) return std::unexpected(found.error());
  Result<ClusterManifest> manifest = damaged_cluster_snapshot(file, "has no manifest");
  const Status read =
      SnapshotReader(file + ", manifest", input.source()).read_all([&](auto, auto, auto value) {
        manifest = decode_manifest(value);
        return to_status(manifest);
      });
  if (!read) return std::unexpected(read.error());
  return manifest;
}

// A part that does not begin like a snapshot is damage here, not a wrong argument.
std::unexpected<Error> cluster_part_error(const std::string& file, const Error& error) {
  if (error.code != Code::kRejected) return std::unexpected(error);
  return damaged_cluster_snapshot(file, "the header of a shard or of the manifest is damaged");
}

}  // namespace

std::string encode_manifest(const ClusterManifest& manifest) {
  ByteWriter out;
  out.number(kManifestFormat);
  out.string(manifest.cluster);
  out.signed_number(manifest.security);
  out.string(manifest.placements);
  out.number(manifest.shards.size());
  for (const ClusterManifest::Shard& shard : manifest.shards) {
    out.number(shard.range.size);
    for (const std::uint8_t byte : shard.digest) out.u8(byte);
    out.signed_number(shard.generation);
    out.signed_number(shard.seq);
  }
  return out.take();
}

Result<ClusterManifest> decode_manifest(std::string_view bytes) {
  ByteReader in("manifest", bytes);
  if (in.number() > kManifestFormat)
    return failed(Code::kUnsupported, "is from a newer version; upgrade Waggle");
  ClusterManifest manifest;
  manifest.cluster = in.string(bytes.size());
  manifest.security = in.signed_number();
  manifest.placements = in.string(bytes.size());
  manifest.shards.resize(in.count(1 + sizeof(ChainHash)));
  std::uint64_t offset = kClusterSnapshotMagic.size();
  for (ClusterManifest::Shard& shard : manifest.shards) {
    shard.range = {offset, in.number(INT64_MAX - offset)};
    offset = shard.range.end();
    std::ranges::copy(in.take(sizeof(ChainHash)), shard.digest.begin());
    shard.generation = in.signed_number();
    shard.seq = in.signed_number();
  }
  if (manifest.shards.empty()) in.fail("no shards");
  return in.finish(std::move(manifest), Code::kCorrupt);
}

// As the only row of a snapshot stream, it is checksummed and encrypted like the shards.
Status write_manifest(const ClusterManifest& manifest, const SnapshotStamp& stamp,
                      const StoreKeyPtr& key, const SnapshotSink& sink) {
  SnapshotEncryption out(key, sink);
  SnapshotWriter writer([&](std::string_view bytes) { return out.write(bytes); });
  Status written = writer.begin({stamp.program, stamp.wall_millis, kStoreFormat, {}, {}});
  if (written) written = writer.add("cluster", "manifest", encode_manifest(manifest));
  if (written) written = writer.end();
  if (written) written = out.finish();
  if (!written) return written;
  ByteWriter trailer;
  trailer.fixed64(manifest.shards.back().range.end());
  trailer.raw(kClusterSnapshotMagic);
  return sink(trailer.view());
}

bool is_cluster_snapshot(SnapshotInput& input) {
  return input.peek(kClusterSnapshotMagic.size()) == kClusterSnapshotMagic;
}

Result<ClusterManifest> read_cluster_manifest(const std::string& file, const StoreKeyPtr& key) {
  SnapshotInput input;
  if (const Status opened = input.open(file, key); !opened) return std::unexpected(opened.error());
  const Result<FileRange> range = find_manifest(input);
  if (!range) return std::unexpected(range.error());
  return read_manifest(input, *range);
}

Result<ClusterSnapshot> check_cluster_snapshot(const std::string& file, const StoreKeyPtr& key,
                                               const std::stop_token& stop) {
  SnapshotInput input;
  if (const Status opened = input.open(file, key); !opened) return std::unexpected(opened.error());
  return check_cluster_snapshot(input, stop);
}

Result<ClusterSnapshot> check_cluster_snapshot(SnapshotInput& input, const std::stop_token& stop) {
  const std::string& file = input.name();
  if (!is_cluster_snapshot(input))
    return failed(Code::kRejected,
                  file +
                      ": is not a snapshot file of a whole cluster; for one of a coordinator or a "
                      "shard, use `waggle snapshot restore` and `waggle cluster import`");
  const Result<FileRange> range = find_manifest(input);
  if (!range) return std::unexpected(range.error());
  Result<ClusterManifest> manifest = read_manifest(input, *range);
  if (!manifest) return cluster_part_error(file, manifest.error());
  if (manifest->shards.back().range.end() != range->offset)
    return damaged_cluster_snapshot(file, "the shards do not have the sizes in the manifest");

  ClusterSnapshot snapshot{*std::move(manifest), range->end() + kClusterTrailerBytes};
  for (const ClusterManifest::Shard& shard : snapshot.manifest.shards) {
    const std::string name = fmt::format("{}, shard {}", file, snapshot.shards.size());
    if (const Status found = input.select(shard.range); !found)
      return std::unexpected(found.error());
    Result<CheckedSnapshot> checked = check_snapshot(name, input.source(stop));
    if (!checked) return cluster_part_error(file, checked.error());
    if (checked->summary.digest != shard.digest)
      return damaged_cluster_snapshot(name, "does not have the digest in the manifest");
    snapshot.shards.push_back(*std::move(checked));
  }
  return snapshot;
}

}  // namespace waggle
