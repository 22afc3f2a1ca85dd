#pragma once

// Converts between the rows of a coordinator's database and log records.

#include <vector>

#include <rocksdb/write_batch.h>

#include "memory/database/rocksdb_database.h"
#include "memory/replicated/shard_copy.h"

namespace waggle::cluster {

[[nodiscard]] DatabaseOptions database_options(const StoreKeyPtr& key);

// The result refers to the batch.
[[nodiscard]] Result<std::vector<RowChange>> changes_of(const RocksdbDatabase& database,
                                                        const rocksdb::WriteBatch& batch);
[[nodiscard]] Status add_changes(const RocksdbDatabase& database,
                                 const std::vector<RowChange>& changes, rocksdb::WriteBatch& batch);

struct DumpTarget {
  const RecordSealer& sealer;
  std::int64_t checkpoint = 0;
  const RecordSink& sink;
};
// Writes all rows as parts of about 1 MiB. A part without changes marks the end.
[[nodiscard]] Status dump_rows(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                               const ShardPosition& position, const DumpTarget& target);

}  // namespace waggle::cluster
