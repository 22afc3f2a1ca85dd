#include "memory/log/rocksdb_log_writer.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>
#include <variant>

#include "base/check.h"
#include "memory/log/rocksdb_log_eraser.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"

namespace waggle::oplog {
namespace {

// Checkpoint work per commit: a minimum, plus a multiple of the bytes appended. A checkpoint needs
// a budget of two to three times what it frees. The smaller factor keeps throughput even, and the
// larger one applies while the logs are far over their limit.
constexpr std::size_t kMinStepBytes = std::size_t{32} << 10;
constexpr std::size_t kStepFactor = 2;
constexpr std::size_t kCatchUpFactor = 6;
constexpr double kFarOverLimit = 1.75;
constexpr std::int64_t kAgeChecksPerPeriod = 64;
// The sweep of receipts reads them about twice as fast as they are written, even if each key has
// only one. Commits do its work in steps of at least kMinSweepRows.
constexpr std::size_t kSweepRowsPerReceipt = 8;
constexpr std::size_t kMinSweepRows = 256;
constexpr std::size_t kIdleSweepRows = 4'096;
// RocksDB compacts only a store that is written to. A quiet one is rewritten once a third of its
// files is obsolete.
constexpr std::uint64_t kQuietBytes = std::uint64_t{1} << 20;
constexpr std::uint64_t kMinObsoleteBytes = std::uint64_t{4} << 20;

using Purges = std::map<SwarmId, PurgedKeys>;

bool is_purged_later(const Purges& purges, const SwarmId& swarm, std::string_view key,
                     std::size_t index) {
  const auto keys = purges.find(swarm);
  if (keys == purges.end()) return false;
  const auto purge = keys->second.find(key);
  return purge != keys->second.end() && index < purge->second;
}

bool is_purged_later(const Purges& purges, const Row& row, std::size_t index) {
  const auto purged = [&](const auto* change) {
    return change != nullptr && is_purged_later(purges, change->swarm, change->key.value(), index);
  };
  return purged(std::get_if<RecordRow>(&row)) || purged(std::get_if<ForgetRow>(&row));
}

bool is_amendment(const RecordRow& row) {
  WAGGLE_CHECK(row.record != nullptr, "a record row without a record: " + row.key.value());
  return row.previous && row.previous->version == row.record->version;
}

LoggedOp describe(const RecordRow& row) {
  if (is_amendment(row)) return {OpKind::kAmend, row.key.value()};
  LoggedOp op{OpKind::kWrite, row.key.value()};
  if (!row.purge)
    op.parent = row.previous && row.previous->live() ? row.previous->version : row.parent;
  op.verb = row.verb;
  if (op.verb.empty()) op.verb = row.record->live() ? "put" : "delete";
  op.set_author(row.origin.get(), *row.record);
  return op;
}

LoggedOp describe(const ForgetRow& row) {
  if (!row.tombstone) return {OpKind::kForget, row.key.value()};
  return oplog::clear_op(row.key.value(), row.version, row.origin.get(), *row.tombstone);
}

}  // namespace

Status LogWriter::open() {
  if (opened_) return {};
  const Result<std::vector<SwarmRow>> swarms = load_swarms(database_);
  if (!swarms) return std::unexpected(swarms.error());
  const bool marked = !database_.meta(store_keys::kPurged).value_or("").empty();
  for (const SwarmRow& swarm : *swarms) {
    OpenLog& log = log_of(swarm.swarm);
    const auto bounds = log.rows.bounds();
    if (!bounds) return std::unexpected(bounds.error());
    // An upgraded or restored store has no history before its head.
    log.bounds = bounds->value_or(LogBounds{{swarm.head}, {swarm.head}});
    const Result<LogPosition> end = log.rows.end(log.bounds.start);
    if (!end) return std::unexpected(end.error());
    log.end = *end;
    // A deletion raises the floor, which still shows once the swarm has been created again.
    // A compaction leaves the mark instead.
    if (log.bounds.expired.revision <= swarm.floor || marked) {
      log.discarded_at = log.bounds.expired.offset;
      values_.note_discarded(swarm.swarm, log.bounds.expired.revision);
    }
    if (log.bounds.start.revision) receipts_.schedule(swarm.swarm);
    values_.open(swarm.swarm);
  }
  if (Status read = amendments_.open(); !read) return read;
  for (const std::string_view family : {kWritersFamily, kOutcomesFamily})
    if (Status read = restore_journal(database_, family, writers_); !read) return read;
  opened_ = true;
  return {};
}

LogWriter::OpenLog& LogWriter::log_of(const SwarmId& swarm) {
  if (const auto found = logs_.find(swarm); found != logs_.end()) return found->second;
  return logs_.emplace(swarm, OpenLog{SwarmLog(database_, swarm)}).first->second;
}

std::uint64_t LogWriter::bytes() const {
  std::uint64_t total = 0;
  for (const auto& [swarm, log] : logs_) total += log.bytes();
  return total;
}

bool LogWriter::is_far_over_limit() const {
  return static_cast<double>(bytes()) > kFarOverLimit * static_cast<double>(limits_.bytes);
}

bool LogWriter::is_discarding() const {
  return std::ranges::any_of(logs_, [this](const auto& item) {
    const auto& [swarm, log] = item;
    return log.bounds.start.offset < log.discarded_at ||
           values_.is_due(swarm, log.releases_below());
  });
}

void LogWriter::request_rewrite(std::uint64_t& counter, rocksdb::WriteBatch& batch) {
  ++counter;
  obsolete_bytes_ = 0;
  (void)batch.Put(database_.family("meta"), store_keys::kPurged, "1");
}

Status LogWriter::append(const std::vector<Row>& rows, rocksdb::WriteBatch& batch) {
  if (Status opened = open(); !opened) return opened;
  add_writer_rows(database_, writers_, rows, batch);
  Purges purges;
  std::optional<std::int64_t> newest_wall_millis;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (const auto* logged = std::get_if<LogRow>(&rows[i]))
      newest_wall_millis = logged->wall_millis;
    const auto* row = std::get_if<RecordRow>(&rows[i]);
    if (row == nullptr) continue;
    if (row->purge) {
      purges[row->swarm][row->key.value()] = i;
      values_.note_purge(row->swarm, row->key);
      request_rewrite(purges_, batch);
    }
    if (!is_amendment(*row)) newest_wall_millis = row->record->commit_wall_millis;
  }
  // Purges and checkpoints read committed rows, so they come first and never share a batch.
  for (const auto& [swarm, keys] : purges) {
    checkpoint_.reset();  // it may hold the purged values
    OpenLog& log = log_of(swarm);
    log.verifier = DeltaVerifier();
    if (Status erased = erase_keys(log.rows, log.bounds.start, keys, batch); !erased) return erased;
  }
  // Batches without new data are also committed on a nearly full disk, and must stay small.
  const auto is_chunk = [](const Row& row) { return std::holds_alternative<ChunkRow>(row); };
  if (purges.empty() && (newest_wall_millis || std::ranges::any_of(rows, is_chunk)))
    sweep_values(batch);
  if (purges.empty() && newest_wall_millis) {
    const std::size_t factor = is_far_over_limit() ? kCatchUpFactor : kStepFactor;
    const std::size_t budget = kMinStepBytes + factor * std::exchange(unpaid_bytes_, 0);
    sweep_receipts_for(rows, batch);
    if (Status done = advance_checkpoint(*newest_wall_millis, budget, batch); !done) return done;
  }
  const std::size_t before = batch.GetDataSize();
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (const auto* logged = std::get_if<LogRow>(&rows[i])) {
      std::function<bool(std::string_view)> dropped;
      if (!purges.empty())
        dropped = [&](std::string_view key) {
          return is_purged_later(purges, logged->swarm, key, i);
        };
      log_of(logged->swarm).push(*logged, dropped, batch);
    } else if (!is_purged_later(purges, rows[i], i)) {
      add(rows[i], batch);
    }
  }
  for (auto& [swarm, log] : logs_) log.finish_entry(batch);
  unpaid_bytes_ += batch.GetDataSize() - before;
  recent_bytes_ += batch.GetDataSize() - before;
  return {};
}

void LogWriter::add(const Row& row, rocksdb::WriteBatch& batch) {
  if (const auto* change = std::get_if<RecordRow>(&row)) {
    add_record(*change, batch);
  } else if (const auto* forget = std::get_if<ForgetRow>(&row)) {
    amendments_.erase(forget->swarm, forget->key, batch);
    OpenLog& log = log_of(forget->swarm);
    log.entry_removed_bytes += forget->removed_bytes;
    log.push(describe(*forget), forget->tombstone.get(), nullptr, batch);
  } else if (const auto* swarm = std::get_if<SwarmRow>(&row); swarm != nullptr && swarm->deleted) {
    discard_history(swarm->swarm, batch);
  } else if (const auto* release = std::get_if<ReleaseRow>(&row)) {
    (void)log_of(release->swarm);
    for (const ReleasedValue& value : release->values)
      values_.note_release(release->swarm, release->revision, value.size);
  } else if (const auto* compact = std::get_if<CompactRow>(&row)) {
    if (compact->history) discard_history(compact->swarm, batch);
    request_rewrite(purges_, batch);
  }
}

void LogWriter::discard_history(const SwarmId& swarm, rocksdb::WriteBatch& batch) {
  // It must start again with the new bounds.
  if (checkpoint_ && checkpoint_->swarm() == swarm) checkpoint_.reset();
  OpenLog& log = log_of(swarm);
  log.finish_entry(batch);
  log.verifier = DeltaVerifier();
  log.bounds.expired = log.end;
  log.discarded_at = log.end.offset;
  values_.note_discarded(swarm, log.end.revision);
  log.rows.put_bounds(log.bounds, batch);
}

void LogWriter::add_record(const RecordRow& row, rocksdb::WriteBatch& batch) {
  // A counter's shares determine its later values, so they belong in the log.
  if (is_amendment(row) && has_same_shares(*row.previous, *row.record)) {
    amendments_.put(row, batch);
    return;
  }
  RecordPtr base = row.purge ? nullptr : row.previous;
  if (amendments_.erase(row.swarm, row.key, batch) && base &&
      (base->merge_state || base->part_dates)) {
    // The log lacks the amended merge state and dates, so the image must not refer to them.
    auto logged = std::make_shared<Record>(*base);
    logged->merge_state.reset();
    logged->part_dates.reset();
    base = std::move(logged);
  }
  log_of(row.swarm).push(describe(row), row.record.get(), base.get(), batch);
  // A version is rebuilt without the amendments of its parent, so the next image must not refer to
  // these shares either.
  if (is_amendment(row)) amendments_.put(row, batch);
}

void LogWriter::OpenLog::push(LoggedOp op, const Record* record, const Record* previous,
                              rocksdb::WriteBatch& batch) {
  ByteWriter image;
  if (record != nullptr) {
    write_image(image, *record, previous, verifier);
    op.image = image.view();
    entry_removed_bytes += removed_bytes(op.key, previous, *record);
    end.revision = std::max(end.revision, record->version);
    entry_wall_millis = std::max(entry_wall_millis, record->commit_wall_millis);
  }
  entry.add(op);
  if (entry.full()) finish_entry(batch);
}

void LogWriter::OpenLog::push(const LogRow& row,
                              const std::function<bool(std::string_view)>& dropped,
                              rocksdb::WriteBatch& batch) {
  if (entry.count() + row.count > kEntryOps) finish_entry(batch);
  if (dropped) {
    for (const std::vector<LoggedOp> ops = decode_ops(row.ops, row.count).value();
         const LoggedOp& op : ops)
      if (!dropped(op.key)) entry.add(op);
  } else {
    entry.append(row.ops, row.count);
  }
  entry_removed_bytes += row.removed_bytes;
  end.revision = std::max(end.revision, row.newest);
  entry_wall_millis = std::max(entry_wall_millis, row.wall_millis);
  if (entry.full()) finish_entry(batch);
}

void LogWriter::OpenLog::finish_entry(rocksdb::WriteBatch& batch) {
  if (entry.count() == 0) return;
  if (end.offset == 0) rows.put_bounds(bounds, batch);
  const std::string encoded = encode_entry(entry, end.offset, std::exchange(entry_wall_millis, 0));
  entry.clear();
  end.offset += encoded.size() + std::exchange(entry_removed_bytes, 0) / kRemovedBytesPerOffset;
  rows.put_entry(end, encoded, batch);
}

Status LogWriter::maintain(std::int64_t wall_millis, std::size_t budget,
                           rocksdb::WriteBatch& batch) {
  if (Status opened = open(); !opened) return opened;
  // With an empty log and no commit under way, the checkpoint is the whole state.
  const auto settled = [this](const SwarmId& swarm) {
    const OpenLog& log = logs_.at(swarm);
    return log.bytes() == 0 ? log.bounds.start.revision.next() : settled_below(swarm);
  };
  receipts_.step(kIdleSweepRows, settled, batch);
  sweep_values(batch);
  if (std::exchange(recent_bytes_, 0) < kQuietBytes && !checkpoint_ &&
      obsolete_bytes_ >= std::max(kMinObsoleteBytes, database_.file_bytes() / 3))
    request_rewrite(rewrites_, batch);
  return advance_checkpoint(wall_millis, budget, batch);
}

void LogWriter::sweep_receipts_for(const std::vector<Row>& rows, rocksdb::WriteBatch& batch) {
  if (receipts_.idle()) {
    unswept_rows_ = 0;
    return;
  }
  ++unswept_rows_;
  for (const Row& row : rows)
    if (std::holds_alternative<ReceiptRow>(row)) unswept_rows_ += kSweepRowsPerReceipt;
  if (unswept_rows_ < kMinSweepRows) return;
  const std::size_t read = receipts_.step(
      unswept_rows_, [this](const SwarmId& swarm) { return settled_below(swarm); }, batch);
  unswept_rows_ -= std::min(unswept_rows_, read);
}

void LogWriter::sweep_values(rocksdb::WriteBatch& batch) {
  for (const auto& [swarm, log] : logs_)
    obsolete_bytes_ += values_.step(swarm, log.releases_below(), batch);
}

// A receipt is made before its commit, and the checkpoint may end in the middle of a commit.
Revision LogWriter::settled_below(const SwarmId& swarm) const {
  const Revision last = logs_.at(swarm).bounds.start.revision;
  return last ? Revision(last.value() - 1) : last;
}

// A sweep in the same batch must come first, because it relies on the committed bounds.
Status LogWriter::advance_checkpoint(std::int64_t wall_millis, std::size_t budget,
                                     rocksdb::WriteBatch& batch) {
  if (!checkpoint_) start_checkpoint(wall_millis);
  if (!checkpoint_) return {};
  const std::uint64_t before = bytes();
  OpenLog& log = logs_.at(checkpoint_->swarm());
  const bool held_discarded = log.bounds.start.offset < log.discarded_at;
  const Result<bool> complete = checkpoint_->step(budget, batch);
  if (bytes() < before) {
    ++checkpoints_;
    obsolete_bytes_ += checkpoint_->obsolete_bytes();
    receipts_.schedule(checkpoint_->swarm());
  }
  if (held_discarded && log.bounds.start.offset >= log.discarded_at)
    request_rewrite(rewrites_, batch);
  database_.failures().report("checkpointing the operation log", to_status(complete));
  if (!complete) log.age_checked_millis = 0;  // due again
  if (!complete || *complete) checkpoint_.reset();
  // A passing failure, such as a lack of file descriptors, only postpones the checkpoint.
  if (!complete && complete.error().code == Code::kCorrupt)
    return std::unexpected(complete.error());
  return {};
}

void LogWriter::start_checkpoint(std::int64_t wall_millis) {
  const std::int64_t cutoff = wall_millis - limits_.age_millis;
  if (const std::uint64_t total = bytes(); total > limits_.bytes && !disk_is_low_) {
    OpenLog& log = std::ranges::max_element(logs_, {}, [](const auto& item) {
                     return item.second.bytes();
                   })->second;
    // Covering much at once lets many writes of a key share one checkpoint row.
    checkpoint_.emplace(log.rows, log.bounds, std::max(log.bytes() / 2, total - limits_.bytes),
                        cutoff);
    return;
  }
  OpenLog* due = nullptr;
  for (auto& [swarm, log] : logs_) {
    const bool unfinished = log.bounds.start.offset < log.bounds.expired.offset;
    const bool age_due = !disk_is_low_ && std::abs(wall_millis - log.age_checked_millis) >=
                                              limits_.age_millis / kAgeChecksPerPeriod;
    if (log.bytes() == 0 || !(unfinished || age_due)) continue;
    if (due == nullptr || log.age_checked_millis < due->age_checked_millis) due = &log;
  }
  if (due == nullptr) return;
  due->age_checked_millis = wall_millis;
  checkpoint_.emplace(due->rows, due->bounds, std::uint64_t{0}, cutoff);
}

}  // namespace waggle::oplog
