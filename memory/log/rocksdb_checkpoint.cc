#include "memory/log/rocksdb_checkpoint.h"

#include <algorithm>

#include "base/hash.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {

Result<bool> Checkpoint::step(std::size_t budget, rocksdb::WriteBatch& batch) {
  if (reading_) {
    if (const Status read = read_entries(budget); !read) return std::unexpected(read.error());
    if (reading_) return false;
    if (through_.offset < bounds_.expired.offset)
      return log_.damaged("its last entries are missing");
    if (through_.offset == bounds_.start.offset) return true;
    bounds_.expired = {std::max(through_.revision, bounds_.expired.revision), through_.offset};
    log_.put_bounds(bounds_, batch);
    sorted_ = replay_.sorted_by_key();
  }
  if (const Status written = write_records(budget, batch); !written)
    return std::unexpected(written.error());
  if (written_ < sorted_.size()) return false;
  if (++part_ < parts_) {
    through_ = bounds_.start;
    reading_ = true;
    sorted_.clear();
    replay_ = {};
    written_ = obsolete_bytes_ = 0;
    return false;
  }
  log_.erase_entries(bounds_.start, through_, batch);
  bounds_.start = through_;
  log_.put_bounds(bounds_, batch);
  return true;
}

bool Checkpoint::covers(const LogEntry& entry) const {
  if (entry.offset < bounds_.expired.offset) return true;
  if (part_ > 0) return false;  // the first part has expired all that it covered
  const std::uint64_t covered = entry.offset - bounds_.start.offset;
  return covered < kMaxBytes && replay_.size() < kMaxKeys &&
         (covered < bytes_ || entry.wall_millis < cutoff_millis_);
}

Status Checkpoint::read_entries(std::size_t budget) {
  const LogPosition from = through_;
  reading_ = false;
  return log_.read_after(from, [&](const LogPosition& end, LogEntry& entry) {
    if (!covers(entry)) return false;
    if (parts_ > 1)
      std::erase_if(entry.ops,
                    [this](const LoggedOp& op) { return hash128(op.key).low % parts_ != part_; });
    replay_.add(log_.swarm(), entry);
    const std::uint64_t length = std::max<std::uint64_t>(end.offset - entry.offset, entry.bytes);
    obsolete_bytes_ += entry.bytes + (length - entry.bytes) * kRemovedBytesPerOffset;
    through_ = end;
    reading_ = end.offset - from.offset >= budget;
    return !reading_;
  });
}

Status Checkpoint::write_records(std::size_t budget, rocksdb::WriteBatch& batch) {
  const std::size_t limit = batch.GetDataSize() + budget;
  // A record costs far more than reading its bytes did, so writing takes as many steps as reading.
  const std::uint64_t share =
      parts_ * sorted_.size() * budget / (through_.offset - bounds_.start.offset);
  const std::size_t last = std::min<std::uint64_t>(sorted_.size(), written_ + share + 1);
  for (; written_ < last && batch.GetDataSize() < limit; ++written_) {
    const KeyReplay steps = std::move(*sorted_[written_]);
    const std::string_view row_key = steps.row_key();
    const Result<RecordPtr> base = steps.needs_base() ? log_.checkpointed(row_key) : RecordPtr();
    if (!base) return std::unexpected(base.error());
    const Result<RecordPtr> record = steps.finish(*base);
    if (!record) return log_.damaged(stored_rows::bad_value(row_key, record.error()).text);
    log_.put_checkpointed(row_key, record->get(), batch);
  }
  return {};
}

}  // namespace waggle::oplog
