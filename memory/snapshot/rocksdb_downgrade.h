#pragma once

// Converts the rows of a snapshot for release 0.3.0, which has no detached values and no side
// tables. It holds one value in memory at a time.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "memory/database/rocksdb_database.h"
#include "memory/snapshot/snapshot_format.h"
#include "protocol/row.h"

namespace waggle {

class SnapshotDowngrade {
 public:
  // Borrows both.
  SnapshotDowngrade(RocksdbDatabase& database, const rocksdb::Snapshot* at)
      : database_(database), at_(at) {}

  // Call it first. Adjusts the head, or fails with kRejected and names the keys that do not fit.
  [[nodiscard]] Status prepare(SnapshotHead& head, Downgrade mode);
  // Writes the row as 0.3.0 would have stored it, if at all.
  [[nodiscard]] Status add(SnapshotWriter& writer, std::string_view family, std::string_view key,
                           std::string_view value) const;

 private:
  Status survey(const RecordRow& row);
  Status survey(const ConflictRow& row);
  [[nodiscard]] Status check_markers() const;
  void refuse(const SwarmId& swarm, const Key& key, std::string_view why);
  Status attach_parts(const SwarmId& swarm, const Key& key, Register& value) const;
  [[nodiscard]] Result<Record> whole_record(const RecordRow& row) const;

  RocksdbDatabase& database_;
  const rocksdb::Snapshot* at_;
  std::map<SwarmId, std::optional<Hash128>> digests_;  // a task's hash changes with its document
  Hlc latest_stamp_;
  std::set<std::pair<SwarmId, std::string>> marker_keys_;  // by hashed_row_key()
  std::uint64_t refused_ = 0;
  std::string refused_keys_;
};

}  // namespace waggle
