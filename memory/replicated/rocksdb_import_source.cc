#include <memory>
#include <utility>

#include "memory/database/head_marker.h"
#include "memory/database/store_directory.h"
#include "memory/replicated/rocksdb_changes.h"
#include "memory/replicated/shard_copy.h"
#include "memory/rows/rocksdb_rows.h"

namespace waggle::cluster {
namespace {

struct LockedStore {
  StoreDirectory directory;
  std::unique_ptr<RocksdbDatabase> database;
};

Status check_complete(const LockedStore& store) {
  const Result<RecoveredHeads> heads = load_heads(*store.database);
  if (!heads) return std::unexpected(heads.error());
  const auto lost = lost_since(store.directory.file(StoreDirectory::kMarker), *heads);
  if (!lost) return std::unexpected(lost.error());
  if (lost->empty()) return {};
  return failed(Code::kCorrupt, store.directory.path() + ": the store lost acknowledged commits: " +
                                    *lost + "; run `waggle doctor` on it");
}

}  // namespace

Result<ImportSource> open_import_source(const std::string& path, const StoreKeyPtr& key) {
  const auto store = std::make_shared<LockedStore>();
  if (const Status locked = store->directory.open_to_read(path); !locked)
    return std::unexpected(locked.error());
  auto database = RocksdbDatabase::open(
      store->directory.file(StoreDirectory::kDatabase), coordinator_database(),
      database_options(key), RocksdbDatabase::Recovery::kStrict, RocksdbDatabase::Access::kRead);
  if (!database) return std::unexpected(database.error());
  store->database = std::move(*database);
  if (const Status complete = check_complete(*store); !complete)
    return std::unexpected(complete.error());
  // Loading verifies the digests, so that no node is given a shard it cannot serve.
  const Result<CoordinatorState> state =
      load_coordinator_rows(*store->database, [](const RecordRow&) {});
  if (!state) return std::unexpected(state.error());

  ImportSource source;
  for (const SwarmRow& row : state->swarms)
    (row.deleted ? source.deleted_swarms : source.swarms).push_back(row.swarm);
  source.dump = [store](const RecordSealer& sealer, std::int64_t id, const RecordSink& sink) {
    return dump_rows(*store->database, nullptr, {.seq = ImportSource::kSeq}, {sealer, id, sink});
  };
  return source;
}

}  // namespace waggle::cluster
