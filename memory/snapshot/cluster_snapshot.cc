#include "memory/snapshot/cluster_snapshot.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "memory/store_format.h"

namespace waggle {
namespace {

constexpr std::uint64_t kManifestFormat = 1;
// The manifest's offset, and the magic again.
constexpr std::size_t kClusterTrailerBytes = 8 + kClusterSnapshotMagic.size();

// Empty unless the whole range can be read.
std::string read_file_range(const std::string& file, FileRange range) {
  std::string bytes(range.size, '\0');
  std::ifstream in(file, std::ios::binary);
  in.seekg(static_cast<std::streamoff>(range.offset)).read(bytes.data(), std::ssize(bytes));
  return in ? bytes : std::string();
}

std::unexpected<Error> damaged_cluster_snapshot(const std::string& file, std::string_view text) {
  return failed(Code::kCorrupt, fmt::format("{}: {}; {}", file, text, kSnapshotRemedy));
}

Result<FileRange> find_manifest(const std::string& file) {
  std::error_code error;
  const std::uint64_t size = std::filesystem::file_size(file, error);
  if (error || size < kClusterTrailerBytes) return damaged_cluster_snapshot(file, "is truncated");
  const std::uint64_t end = size - kClusterTrailerBytes;
  const std::string trailer = read_file_range(file, {end, kClusterTrailerBytes});
  const std::uint64_t offset = ByteReader("trailer", trailer).fixed64();
  if (!trailer.ends_with(kClusterSnapshotMagic) || offset > end)
    return damaged_cluster_snapshot(file, "is truncated, or damaged at its end");
  return FileRange{offset, end - offset};
}

Result<ClusterManifest> read_manifest(const std::string& file, const StoreKeyPtr& key,
                                      FileRange range) {
  SnapshotInput input;
  if (const Status opened = input.open(file, key, range); !opened)
    return std::unexpected(opened.error());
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

bool is_cluster_snapshot(const std::string& file) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(file, ignored) &&
         read_file_range(file, {0, kClusterSnapshotMagic.size()}) == kClusterSnapshotMagic;
}

Result<ClusterSnapshot> check_cluster_snapshot(const std::string& file, const StoreKeyPtr& key,
                                               const std::stop_token& stop) {
  if (const Status opened = SnapshotInput().open(file, key); !opened)
    return std::unexpected(opened.error());
  if (!is_cluster_snapshot(file))
    return failed(Code::kRejected,
                  file +
                      ": is not a snapshot file of a whole cluster; for one of a coordinator or a "
                      "shard, use `waggle snapshot restore` and `waggle cluster import`");
  const Result<FileRange> range = find_manifest(file);
  if (!range) return std::unexpected(range.error());
  Result<ClusterManifest> manifest = read_manifest(file, key, *range);
  if (!manifest) return cluster_part_error(file, manifest.error());
  if (manifest->shards.back().range.end() != range->offset)
    return damaged_cluster_snapshot(file, "the shards do not have the sizes in the manifest");

  ClusterSnapshot snapshot{*std::move(manifest), range->end() + kClusterTrailerBytes};
  for (const ClusterManifest::Shard& shard : snapshot.manifest.shards) {
    const std::string name = fmt::format("{}, shard {}", file, snapshot.shards.size());
    SnapshotInput input;
    if (const Status opened = input.open(file, key, shard.range); !opened)
      return std::unexpected(opened.error());
    Result<CheckedSnapshot> checked = check_snapshot(name, input.source(stop));
    if (!checked) return cluster_part_error(file, checked.error());
    if (checked->summary.digest != shard.digest)
      return damaged_cluster_snapshot(name, "does not have the digest in the manifest");
    snapshot.shards.push_back(*std::move(checked));
  }
  return snapshot;
}

}  // namespace waggle
