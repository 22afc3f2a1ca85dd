#pragma once

// The rows of one swarm's operation log in the `changes` family, and of its checkpoint in `state`.

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <rocksdb/write_batch.h>

#include "memory/database/rocksdb_database.h"
#include "memory/log/log_format.h"

namespace waggle::oplog {

inline constexpr std::string_view kLogFamily = "changes";
inline constexpr std::string_view kStateFamily = "state";

class SwarmLog {
 public:
  // Borrows the database and the snapshot. Without a snapshot it reads the latest rows.
  SwarmLog(RocksdbDatabase& database, SwarmId swarm, const rocksdb::Snapshot* at = nullptr);

  [[nodiscard]] const SwarmId& swarm() const { return swarm_; }
  // Empty if nothing was ever logged.
  [[nodiscard]] Result<std::optional<LogBounds>> bounds() const;
  // The end of the last entry, or `start` if there is none after it.
  [[nodiscard]] Result<LogPosition> end(const LogPosition& start) const;

  // Returns false to stop. The entry is valid only during the call.
  using Visit = std::function<Result<bool>(const LogPosition& end, LogEntry& entry)>;
  // Visits the entries that follow the entry ending at `after`. A missing entry is kCorrupt.
  [[nodiscard]] Status read_after(const LogPosition& after, const Visit& visit) const;
  // The same from any position.
  [[nodiscard]] Status seek(const LogPosition& after, const Visit& visit) const;
  // A record of the checkpoint, or null.
  [[nodiscard]] Result<RecordPtr> checkpointed(std::string_view row_key) const;
  // Adds the location and the remedy to a decoding error.
  [[nodiscard]] std::unexpected<Error> damaged(std::string_view text) const;

  void put_bounds(const LogBounds& bounds, rocksdb::WriteBatch& batch) const;
  void put_entry(const LogPosition& end, std::string_view bytes, rocksdb::WriteBatch& batch) const;
  void erase_entries(const LogPosition& after, const LogPosition& through,
                     rocksdb::WriteBatch& batch) const;
  // A null record deletes the row.
  void put_checkpointed(std::string_view row_key, const Record* record,
                        rocksdb::WriteBatch& batch) const;

 private:
  [[nodiscard]] std::string entry_key(const LogPosition& end) const;
  [[nodiscard]] Result<LogPosition> position_of(std::string_view key) const;
  [[nodiscard]] Result<std::optional<std::string>> get(std::string_view family,
                                                       std::string_view key) const;

  RocksdbDatabase& database_;
  SwarmId swarm_;
  std::string prefix_;  // of its rows, and the key of its bounds
  rocksdb::ReadOptions read_;
};

}  // namespace waggle::oplog
