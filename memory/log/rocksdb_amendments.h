#pragma once

// An amendment gives a record a new receipt or merge state, but no new version. A schedule can
// amend every key in every round, so logging them would push real changes out of the history.
// Instead each key has at most one amendment row, which the next amendment overwrites and the next
// logged operation deletes.
//
// The log and the checkpoint are consistent without these rows, so a program that does not know
// them can still open the store. Keys are identified by their row key in the `state` family.

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_set>

#include <rocksdb/write_batch.h>

#include "memory/database/rocksdb_database.h"
#include "protocol/storage/row.h"

namespace waggle::oplog {

// A change of a counter's shares is logged as well.
[[nodiscard]] bool has_same_shares(const Record& a, const Record& b);

// Fills write batches. Each must be committed before the next is filled.
class AmendmentWriter {
 public:
  explicit AmendmentWriter(RocksdbDatabase& database) : database_(database) {}

  // Finds the keys that have an amendment row.
  [[nodiscard]] Status open();
  void put(const RecordRow& row, rocksdb::WriteBatch& batch);
  // Deletes the key's amendment row. Returns false if it had none.
  bool erase(const SwarmId& swarm, const Key& key, rocksdb::WriteBatch& batch);

 private:
  RocksdbDatabase& database_;
  std::unordered_set<std::string> amended_;
};

class AmendmentReader {
 public:
  // Reads all amendment rows as of the snapshot, or the latest if it is null.
  [[nodiscard]] Status load(RocksdbDatabase& database, const rocksdb::Snapshot* at);
  [[nodiscard]] bool contains(std::string_view row_key) const { return rows_.contains(row_key); }
  // Returns the record with its amendment, or as it is if it has none.
  [[nodiscard]] RecordPtr apply(std::string_view row_key, const RecordPtr& record) const;

 private:
  std::map<std::string, Record, std::less<>> rows_;
};

}  // namespace waggle::oplog
