#pragma once

// Moves the oldest entries of a swarm's log into the `state` family, in steps small enough to ride
// along with commits:
//
//   1. Read the entries and compute their net effect on each key.
//   2. Mark them as expired, so that no query depends on the rows that are about to change.
//   3. Write each changed record once.
//   4. Delete the entries.
//
// It can be abandoned after any step: replay is idempotent, and the next checkpoint covers at least
// the expired entries. Where those are many, as after the history was discarded, steps 1 and 3 are
// repeated for each of several parts of the keys.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "memory/log/log_replay.h"
#include "memory/log/rocksdb_log.h"

namespace waggle::oplog {

class Checkpoint {
 public:
  // These bound the memory of one checkpoint.
  static constexpr std::uint64_t kMaxBytes = std::uint64_t{64} << 20;
  static constexpr std::size_t kMaxKeys = std::size_t{1} << 16;

  // Covers the first `bytes` of the log and the entries older than `cutoff_millis`. Borrows the
  // log, and updates `bounds` as it proceeds.
  Checkpoint(const SwarmLog& log, LogBounds& bounds, std::uint64_t bytes,
             std::int64_t cutoff_millis)
      : log_(log),
        bounds_(bounds),
        bytes_(bytes),
        cutoff_millis_(cutoff_millis),
        through_(bounds.start),
        parts_(
            std::min(kMaxParts, (bounds.expired.offset - bounds.start.offset) / kPartBytes + 1)) {}

  // Reads or writes about `budget` bytes. The batch must be committed before the next step.
  // Returns true when the checkpoint is complete.
  [[nodiscard]] Result<bool> step(std::size_t budget, rocksdb::WriteBatch& batch);
  [[nodiscard]] const SwarmId& swarm() const { return log_.swarm(); }
  // About how much stored data it makes obsolete: its entries, and the values that they deleted.
  [[nodiscard]] std::uint64_t obsolete_bytes() const { return obsolete_bytes_; }

 private:
  static constexpr std::uint64_t kPartBytes = std::uint64_t{16} << 20;
  static constexpr std::uint64_t kMaxParts = 8;

  [[nodiscard]] bool covers(const LogEntry& entry) const;
  [[nodiscard]] Status read_entries(std::size_t budget);
  [[nodiscard]] Status write_records(std::size_t budget, rocksdb::WriteBatch& batch);

  const SwarmLog& log_;
  LogBounds& bounds_;
  const std::uint64_t bytes_;
  const std::int64_t cutoff_millis_;
  LogPosition through_;
  const std::uint64_t parts_;
  std::uint64_t part_ = 0;
  bool reading_ = true;
  LogReplay replay_;
  std::vector<KeyReplay*> sorted_;  // RocksDB inserts ascending keys much faster
  std::size_t written_ = 0;
  std::uint64_t obsolete_bytes_ = 0;
};

}  // namespace waggle::oplog
