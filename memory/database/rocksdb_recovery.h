#pragma once

// Reads a store's current records: its checkpoint with the operation log replayed on top. Startup,
// snapshots and `waggle doctor` all use this path. It needs memory in proportion to the log.

#include <string_view>

#include "memory/commit_store.h"
#include "memory/database/rocksdb_database.h"

namespace waggle::oplog {

// Fills `records` and `earlier`.
[[nodiscard]] Status recover_records(RocksdbDatabase& database, CoordinatorState& state);

// Scans a family as it would be after a complete checkpoint: `state` is current and the log is
// empty. All rows have the encodings of store format 2.
[[nodiscard]] Status scan_checkpointed(RocksdbDatabase& database, std::string_view family,
                                       const RocksdbDatabase::Visit& visit,
                                       const rocksdb::Snapshot* at = nullptr);

}  // namespace waggle::oplog
