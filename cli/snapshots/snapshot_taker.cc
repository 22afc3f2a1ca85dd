#include "cli/snapshots/snapshot_taker.h"

#include <filesystem>

#include <fmt/format.h>
#include <sys/stat.h>

#include "cluster/backup.h"
#include "memory/database/store_directory.h"
#include "memory/rocksdb_store.h"
#include "runtime/io/snapshot_socket.h"
#include "runtime/io/system_clock.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

bool is_within_directory(const std::string& path, const std::string& directory) {
  std::error_code ignored;
  const auto way =
      std::filesystem::relative(absolute_path(path), absolute_path(directory), ignored);
  return !way.empty() && *way.begin() != "..";
}

bool share_file_system(const std::string& one, const std::string& other) {
  struct stat first{};
  struct stat second{};
  return stat(one.c_str(), &first) == 0 && stat(other.c_str(), &second) == 0 &&
         first.st_dev == second.st_dev;
}

}  // namespace

Result<SnapshotTaker> SnapshotTaker::open(const Config& config, const std::string& data) {
  if (!data.empty() && is_within_directory(config.snapshots.directory, data))
    return failed(Code::kRejected, fmt::format("the snapshots in '{}' would be lost with the data "
                                               "directory; choose a directory outside '{}'",
                                               config.snapshots.directory, data));
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return std::unexpected(key.error());
  return SnapshotTaker(config, data, *key);
}

// The server refuses writes below its reserve, which a backup must not cause.
Status SnapshotTaker::check_reserve(std::uint64_t bytes) const {
  if (!share_file_system(data_, config_.snapshots.directory)) return {};
  const Result<std::uint64_t> space = free_bytes(data_);
  if (!space || *space >= config_.disk_reserve_bytes + bytes) return {};
  return failed(Code::kUnavailable,
                "it would leave the store's disk with less than coordinator.disk_reserve; free "
                "space, or keep the snapshots on another disk");
}

Status SnapshotTaker::save(const std::string& file, const std::string& previous,
                           const std::string& origin, const std::stop_token& stop) const {
  const auto before_write = [&](std::uint64_t bytes) -> Status {
    if (stop.stop_requested()) return failed(Code::kUnavailable, "the server is stopping");
    return check_reserve(bytes);
  };
  if (!config_.cluster.database.empty()) {
    const SnapshotStamp stamp{WAGGLE_VERSION, SystemClock().now().wall_millis};
    cluster::SnapshotRequest request{key_, file, false, stamp, origin, stop, before_write};
    if (const auto earlier = read_cluster_manifest(previous, key_))
      request.earlier_shards = earlier->shards;
    return to_status(cluster::save_cluster(config_.cluster, request));
  }
  SnapshotFile output;
  const auto write = [&](std::string_view bytes) {
    const Status allowed = before_write(bytes.size());
    return allowed ? output.write(bytes) : allowed;
  };
  Status done = output.open(file, false);
  if (done) done = fetch_snapshot(data_, StoreDirectory::kSocket, write);
  if (done) done = verify(output.part(), stop);
  return done ? output.finish() : done;
}

Status SnapshotTaker::verify(const std::string& file, const std::stop_token& stop) const {
  if (config_.cluster.database.empty()) return to_status(check_snapshot(file, key_, stop));
  return to_status(check_cluster_snapshot(file, key_, stop));
}

}  // namespace waggle::cli
