#pragma once

// Appends a batch's record changes to the operation log, and schedules the checkpoints that keep
// the log within its limits. It only fills write batches; each must be committed before the next
// call, and after an error the store must stop.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "memory/log/history_limits.h"
#include "memory/log/rocksdb_amendments.h"
#include "memory/log/rocksdb_checkpoint.h"
#include "memory/log/rocksdb_receipt_sweeper.h"
#include "memory/log/rocksdb_value_sweeper.h"
#include "memory/rows/writer_journal.h"
#include "protocol/storage/row.h"

namespace waggle::oplog {

class LogWriter {
 public:
  LogWriter(RocksdbDatabase& database, const HistoryLimits& limits)
      : database_(database),
        limits_(limits),
        amendments_(database),
        receipts_(database),
        values_(database) {}

  // Finds the end of each log. The other methods call it if necessary.
  [[nodiscard]] Status open();
  // Logs the changes of records and writers, and does a proportional share of checkpoint work.
  [[nodiscard]] Status append(const std::vector<Row>& rows, rocksdb::WriteBatch& batch);
  // Does about `budget` bytes of checkpoint work, if any is due, and deletes some expired receipts.
  // The batch must hold no receipts.
  [[nodiscard]] Status maintain(std::int64_t wall_millis, std::size_t budget,
                                rocksdb::WriteBatch& batch);

  // A checkpoint takes space before it frees any, so on a low disk only discarded history gets one.
  // Any thread may call it.
  void set_disk_low(bool low) { disk_is_low_ = low; }

  [[nodiscard]] ValueSweeper& values() { return values_; }
  [[nodiscard]] std::uint64_t bytes() const;
  [[nodiscard]] std::uint64_t checkpoints() const { return checkpoints_; }
  // True while the logs are far over their limit, the released values are over theirs, or
  // is_discarding().
  [[nodiscard]] bool is_behind() const {
    return (is_far_over_limit() && !disk_is_low_) || values_.is_over_limit() || is_discarding();
  }
  // True until checkpoints have dropped the history that was discarded or is of a deleted swarm,
  // and the detached values that only the dropped history needed.
  [[nodiscard]] bool is_discarding() const;
  // The number of CompactRows, and of RecordRows that purged a key.
  [[nodiscard]] std::uint64_t purges() const { return purges_; }
  // How often checkpoints have left enough obsolete data for the files to be rewritten.
  [[nodiscard]] std::uint64_t rewrites() const { return rewrites_; }

 private:
  struct OpenLog {
    SwarmLog rows;
    LogBounds bounds{};
    LogPosition end{};
    std::int64_t age_checked_millis = 0;
    OpWriter entry{};
    std::int64_t entry_wall_millis = 0;
    DeltaVerifier verifier{};
    std::uint64_t entry_removed_bytes = 0;
    std::uint64_t discarded_at = 0;  // the offset at which the history was last discarded

    [[nodiscard]] std::uint64_t bytes() const { return end.offset - bounds.start.offset; }
    // No history needs a detached value that was released below this revision.
    [[nodiscard]] Revision releases_below() const {
      if (bytes() == 0) return Revision(UINT64_MAX);
      // A checkpoint may end in the middle of a commit, but discarded history does not.
      const bool discarded = discarded_at > 0 && bounds.start.offset == discarded_at;
      return discarded || !bounds.start.revision ? bounds.start.revision.next()
                                                 : bounds.start.revision;
    }
    void push(LoggedOp op, const Record* record, const Record* previous,
              rocksdb::WriteBatch& batch);
    // Leaves out the operations for which `dropped` returns true, if it is given.
    void push(const LogRow& row, const std::function<bool(std::string_view key)>& dropped,
              rocksdb::WriteBatch& batch);
    void finish_entry(rocksdb::WriteBatch& batch);
  };

  [[nodiscard]] OpenLog& log_of(const SwarmId& swarm);
  void add(const Row& row, rocksdb::WriteBatch& batch);
  void discard_history(const SwarmId& swarm, rocksdb::WriteBatch& batch);
  void add_record(const RecordRow& row, rocksdb::WriteBatch& batch);
  [[nodiscard]] Status advance_checkpoint(std::int64_t wall_millis, std::size_t budget,
                                          rocksdb::WriteBatch& batch);
  void start_checkpoint(std::int64_t wall_millis);
  [[nodiscard]] bool is_far_over_limit() const;
  void request_rewrite(std::uint64_t& counter, rocksdb::WriteBatch& batch);
  // Does a share of the sweep that is proportional to the receipts among the rows.
  void sweep_receipts_for(const std::vector<Row>& rows, rocksdb::WriteBatch& batch);
  void sweep_values(rocksdb::WriteBatch& batch);
  [[nodiscard]] Revision settled_below(const SwarmId& swarm) const;

  RocksdbDatabase& database_;
  const HistoryLimits limits_;
  AmendmentWriter amendments_;
  ReceiptSweeper receipts_;
  ValueSweeper values_;
  WriterJournal writers_;
  std::size_t unswept_rows_ = 0;  // owed to the sweep by the commits since its last step
  bool opened_ = false;
  std::atomic<bool> disk_is_low_ = false;
  std::map<SwarmId, OpenLog> logs_;
  std::optional<Checkpoint> checkpoint_;
  std::size_t unpaid_bytes_ = 0;  // appended since the last share of checkpoint work
  std::uint64_t checkpoints_ = 0;
  std::uint64_t purges_ = 0;
  std::uint64_t rewrites_ = 0;
  std::uint64_t recent_bytes_ = 0;    // appended since the last maintain()
  std::uint64_t obsolete_bytes_ = 0;  // left by checkpoints since the last rewrite
};

}  // namespace waggle::oplog
