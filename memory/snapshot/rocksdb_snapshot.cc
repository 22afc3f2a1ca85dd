#include "memory/snapshot/rocksdb_snapshot.h"

#include <string_view>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/write_batch.h>

#include "memory/database/head_marker.h"
#include "memory/database/rocksdb_database.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/database/store_directory.h"
#include "memory/rocksdb_migration.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "memory/snapshot/cluster_snapshot.h"
#include "memory/snapshot/encrypted_snapshot.h"
#include "memory/snapshot/erasures.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/storage/swarm_epoch.h"

namespace waggle {
namespace {

namespace keys = store_keys;

constexpr std::string_view kMetaFamily = "meta";
constexpr std::size_t kWriteBufferBytes = std::size_t{16} << 20;
constexpr std::size_t kBatchBytes = std::size_t{1} << 20;

DatabaseOptions with_key(const StoreKeyPtr& key) {
  return {kWriteBufferBytes, 256, key};
}

rocksdb::Slice to_slice(std::string_view bytes) {
  return {bytes.data(), bytes.size()};
}

// What the rows of `meta` say, for the head.
Result<SnapshotHead> head_of(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                             const SnapshotStamp& stamp) {
  SnapshotHead head;
  head.program = stamp.program;
  head.made_wall_millis = stamp.wall_millis;
  const Result<std::uint64_t> format = database.format(at);
  if (!format) return std::unexpected(format.error());
  head.store_format = *format;
  Status read = database.scan(
      kMetaFamily, {}, {},
      [&](auto key, auto value) -> Status {
        if (key == keys::kStore) {
          const Result<StoreRow> row = stored_rows::decode<StoreRow>(key, value);
          if (!row) return std::unexpected(database.bad_row(kMetaFamily, row.error()));
          head.epoch = row->epoch;
        } else if (key.starts_with(keys::kSwarmPrefix)) {
          const Result<SwarmRow> row = stored_rows::swarm(key, value);
          if (!row) return std::unexpected(database.bad_row(kMetaFamily, row.error()));
          head.swarms.push_back({row->swarm, row->head, row->floor, row->digest});
        }
        return {};
      },
      at);
  if (!read) return std::unexpected(read.error());
  return head;
}

// Rows of a snapshot into a database that nobody uses yet: no log, everything is synced at the end.
class RowImport {
 public:
  explicit RowImport(RocksdbDatabase& database) : database_(database) {}

  [[nodiscard]] Status add(std::string_view family, std::string_view key, std::string_view value) {
    if (family == kMetaFamily && key == keys::kStore) {
      const Result<StoreRow> row = stored_rows::decode<StoreRow>(key, value);
      if (!row) return std::unexpected(row.error());
      store_ = *row;
      return {};
    }
    if (family == kMetaFamily && key.starts_with(keys::kSwarmPrefix)) {
      Result<SwarmRow> row = stored_rows::swarm(key, value);
      if (!row) return std::unexpected(row.error());
      swarms_.push_back(std::move(*row));
      return {};
    }
    (void)batch_.Put(database_.family(family), to_slice(key), to_slice(value));
    return batch_.GetDataSize() < kBatchBytes ? Status() : write();
  }
  // The rows that know of epochs, in a new one; then all of it is on disk.
  [[nodiscard]] Result<Heads> finish(const RestoreRequest& request, const LaterErasures& erasures) {
    for (const auto& [id, swarm] : erasures.new_swarms) swarms_.push_back(swarm);
    begin_epoch(store_, swarms_, request.epoch);
    if (request.bump_wall_millis) {
      bump_revisions(store_, swarms_, *request.bump_wall_millis);
      for (SwarmRow& swarm : swarms_) take_own_epoch(store_, swarm);
    }
    Heads heads;
    heads.epoch = request.epoch;
    std::vector<Row> rows = {store_};
    for (const SwarmRow& swarm : swarms_) {
      rows.emplace_back(swarm);
      if (!swarm.deleted) heads.heads[swarm.swarm] = swarm.head;
    }
    rows.insert(rows.end(), erasures.rows.begin(), erasures.rows.end());
    add_rows(database_, rows, batch_);
    if (Status written = write(); !written) return std::unexpected(written.error());
    if (Status synced = database_.flush(); !synced) return std::unexpected(synced.error());
    return heads;
  }

 private:
  [[nodiscard]] Status write() {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    const rocksdb::Status status = database_.write(options, batch_);
    batch_.Clear();
    if (status.ok()) return {};
    return failed(Code::kUnavailable, "the store cannot be written: " + status.ToString() +
                                          "; free space and restore again");
  }

  RocksdbDatabase& database_;
  rocksdb::WriteBatch batch_;
  StoreRow store_;
  std::vector<SwarmRow> swarms_;
};

Result<Heads> import_rows(const std::string& path, const RestoreRequest& request,
                          const SnapshotSource& source, const CheckedSnapshot& checked) {
  const auto database = RocksdbDatabase::open(path, coordinator_database(), with_key(request.key),
                                              RocksdbDatabase::Recovery::kStrict);
  if (!database) return std::unexpected(database.error());
  RowImport import(**database);
  SnapshotReader reader(request.file, source);
  const auto visit = [&](auto family, auto key, auto value) {
    return import.add(family, key, value);
  };
  if (const Status read = reader.read_all(visit); !read) return std::unexpected(read.error());
  if (reader.summary().digest != checked.summary.digest)
    return failed(Code::kCorrupt, request.file + ": changed while it was read; restore again");
  Result<Heads> heads = import.finish(request, checked.erasures);
  if (!heads) return heads;
  if (const Status migrated = migrate(**database); !migrated)
    return std::unexpected(migrated.error());
  return heads;
}

// What was written is read back, through RocksDB's own checksums.
Status read_back(const std::string& path, const StoreKeyPtr& own_key, const RowAudit& expected) {
  const auto database =
      RocksdbDatabase::open(path, coordinator_database(), with_key(own_key),
                            RocksdbDatabase::Recovery::kStrict, RocksdbDatabase::Access::kRead);
  if (!database) return std::unexpected(database.error());
  RowAudit audit;
  const auto scan = [&](std::string_view family) {
    return (*database)->scan(family, {}, {}, [&](auto key, auto value) -> Status {
      Status whole = audit.add(family, key, value);
      if (!whole) return std::unexpected((*database)->bad_row(family, whole.error()));
      return {};
    });
  };
  Status read = scan(kMetaFamily);
  for (const std::string& family : coordinator_database().families)
    if (read) read = scan(family);
  if (!read) return read;
  if (const auto wrong = audit.finish(); !wrong.empty())
    return std::unexpected((*database)->damaged("state", wrong.front().text));
  for (const auto& [id, swarm] : expected.swarms()) {
    const auto found = audit.swarms().find(id);
    if (found == audit.swarms().end() || found->second.keys != swarm.keys ||
        found->second.tombstones != swarm.tombstones || found->second.digest != swarm.digest)
      return std::unexpected((*database)->damaged(
          "state", "swarm '" + id.value() + "' failed verification after the restore"));
  }
  return {};
}

// Selects the coordinator's snapshot: the whole file, or the only shard of a cluster.
Result<CheckedSnapshot> check_and_rewind(SnapshotInput& input) {
  Result<CheckedSnapshot> checked;
  FileRange range;
  if (is_cluster_snapshot(input)) {
    Result<ClusterSnapshot> whole = check_cluster_snapshot(input);
    if (!whole) return std::unexpected(whole.error());
    if (whole->shards.size() > 1)
      return failed(
          Code::kRejected,
          input.name() + ": holds a cluster with several shards; use `waggle cluster restore`");
    checked = std::move(whole->shards.front());
    range = whole->manifest.shards.front().range;
  } else {
    checked = check_snapshot(input.name(), input.source());
    if (!checked) return checked;
  }
  if (const Status again = input.select(range); !again) return std::unexpected(again.error());
  return checked;
}

}  // namespace

Result<SnapshotSummary> write_snapshot(RocksdbDatabase& database, const SnapshotStamp& stamp,
                                       const StoreKeyPtr& own_key, const SnapshotSink& sink) {
  rocksdb::ManagedSnapshot moment(&database.db());
  const rocksdb::Snapshot* const at = moment.snapshot();
  Result<SnapshotHead> head = head_of(database, at, stamp);
  if (!head) return std::unexpected(head.error());
  SnapshotEncryption out(own_key, sink);
  SnapshotWriter writer([&](std::string_view bytes) { return out.write(bytes); });
  Status written = writer.begin(*head);
  const auto write = [&](std::string_view family) {
    const auto add = [&](std::string_view key, std::string_view value) {
      return writer.add(family, key, value);
    };
    return oplog::scan_checkpointed(database, family, add, at);
  };
  if (written) written = write(kMetaFamily);
  for (const std::string& family : coordinator_database().families)
    if (written) written = write(family);
  if (written) written = writer.end();
  if (written) written = out.finish();
  if (!written) return std::unexpected(written.error());
  return writer.summary();
}

Result<SnapshotSummary> save_store(const std::string& path, const SnapshotStamp& stamp,
                                   const StoreKeyPtr& key, const SnapshotSink& sink,
                                   std::string& holder) {
  StoreDirectory directory;
  const Status opened = directory.open_to_read(path);
  holder = directory.holder();
  if (!opened) return std::unexpected(opened.error());
  const auto database = RocksdbDatabase::open(
      directory.file(StoreDirectory::kDatabase), coordinator_database(), with_key(key),
      RocksdbDatabase::Recovery::kStrict, RocksdbDatabase::Access::kRead);
  if (!database) return std::unexpected(database.error());
  const Result<RecoveredHeads> heads = load_heads(**database);
  if (!heads) return std::unexpected(heads.error());
  const Result<std::string> lost = lost_since(directory.file(StoreDirectory::kMarker), *heads);
  if (!lost) return std::unexpected(lost.error());
  if (!lost->empty())
    return failed(Code::kCorrupt, path + ": the store lost acknowledged commits: " + *lost + "; " +
                                      std::string(coordinator_database().remedy) +
                                      or_accept_rollback(*heads));
  return write_snapshot(**database, stamp, key, sink);
}

Result<CheckedSnapshot> restore_snapshot(const RestoreRequest& request) {
  SnapshotInput input;
  if (Status opened = input.open(request.file, request.file_key); !opened)
    return std::unexpected(opened.error());
  Result<CheckedSnapshot> checked = check_and_rewind(input);
  if (!checked) return checked;
  if (Status found = find_later_erasures(request.file, {request.file_key, request.key}, *checked);
      !found)
    return std::unexpected(found.error());

  StoreDirectory directory;
  if (Status opened = directory.open_to_restore(request.directory); !opened)
    return std::unexpected(opened.error());
  const std::string path = directory.file(StoreDirectory::kRestoring);
  Status done = RocksdbDatabase::make(path, coordinator_database(), with_key(request.key));
  if (done) done = sync_directory(directory.path());
  if (!done) return std::unexpected(done.error());
  const Result<Heads> heads = import_rows(path, request, input.source(), *checked);
  if (!heads) return std::unexpected(heads.error());
  done = read_back(path, request.key, checked->audit);
  if (done) done = HeadMarker::make(directory.file(StoreDirectory::kMarker), *heads);
  if (done) done = directory.finish_making(StoreDirectory::kRestoring);
  if (!done) return std::unexpected(done.error());
  return checked;
}

}  // namespace waggle
