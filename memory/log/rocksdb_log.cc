#include "memory/log/rocksdb_log.h"

#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {
namespace {

// A write batch fails only when it is misused.
void check_batched(const rocksdb::Status& status) {
  WAGGLE_CHECK(status.ok(), status.ToString());
}

LogPosition just_after(const LogPosition& position) {
  return {position.revision, position.offset + 1};
}

std::string gap_text(std::uint64_t offset) {
  return fmt::format("the entry at offset {} is missing", offset);
}

}  // namespace

SwarmLog::SwarmLog(RocksdbDatabase& database, SwarmId swarm, const rocksdb::Snapshot* at)
    : database_(database), swarm_(std::move(swarm)), prefix_(store_keys::state(swarm_, Key())) {
  read_.snapshot = at;
}

std::string SwarmLog::entry_key(const LogPosition& end) const {
  return prefix_ + store_keys::order(end.revision.value()) + store_keys::order(end.offset);
}

Result<LogPosition> SwarmLog::position_of(std::string_view key) const {
  if (key.size() != prefix_.size() + 2 * store_keys::kOrderBytes)
    return damaged(stored_rows::bad_key(key).text);
  key.remove_prefix(prefix_.size());
  return LogPosition{Revision(store_keys::read_order(key)),
                     store_keys::read_order(key.substr(store_keys::kOrderBytes))};
}

std::unexpected<Error> SwarmLog::damaged(std::string_view text) const {
  return std::unexpected(database_.damaged(
      kLogFamily, fmt::format("the operation log of swarm '{}': {}", swarm_.value(), text)));
}

Result<std::optional<std::string>> SwarmLog::get(std::string_view family,
                                                 std::string_view key) const {
  std::string value;
  const rocksdb::Status status = database_.db().Get(read_, database_.family(family), key, &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  if (!status.ok()) return std::unexpected(database_.read_error(family, status));
  return std::optional(std::move(value));
}

Result<std::optional<LogBounds>> SwarmLog::bounds() const {
  if (!database_.has_log()) return std::optional<LogBounds>();
  const auto bytes = get(kLogFamily, prefix_);
  if (!bytes) return std::unexpected(bytes.error());
  if (!*bytes) return std::optional<LogBounds>();
  const Result<LogBounds> decoded = decode_bounds(**bytes);
  if (!decoded) return damaged(decoded.error().text);
  return std::optional(*decoded);
}

Result<LogPosition> SwarmLog::end(const LogPosition& start) const {
  Result<LogPosition> last = start;
  const auto take = [&](std::string_view key, std::string_view) {
    last = position_of(key);
    return false;
  };
  const Status read = database_.walk(kLogFamily, entry_key(just_after(start)), prefix_ + '\xff',
                                     RocksdbDatabase::Walk::kBackward, take, read_.snapshot);
  return read ? last : std::unexpected(read.error());
}

Status SwarmLog::seek(const LogPosition& after, const Visit& visit) const {
  std::uint64_t offset = 0;  // no entry ends at 0
  const auto each = [&](std::string_view key, std::string_view value) -> Result<bool> {
    const Result<LogPosition> position = position_of(key);
    if (!position) return std::unexpected(position.error());
    Result<LogEntry> entry = decode_entry(value);
    if (!entry)
      return damaged(
          fmt::format("at revision {}: {}", position->revision.value(), entry.error().text));
    if (offset != 0 && entry->offset != offset) return damaged(gap_text(offset));
    offset = position->offset;
    return visit(*position, *entry);
  };
  return database_.walk(kLogFamily, entry_key(just_after(after)), prefix_ + '\xff',
                        RocksdbDatabase::Walk::kForward, each, read_.snapshot);
}

Status SwarmLog::read_after(const LogPosition& after, const Visit& visit) const {
  bool first = true;
  return seek(after, [&](const LogPosition& position, LogEntry& entry) -> Result<bool> {
    if (std::exchange(first, false) && entry.offset != after.offset)
      return damaged(gap_text(after.offset));
    return visit(position, entry);
  });
}

Result<RecordPtr> SwarmLog::checkpointed(std::string_view row_key) const {
  const auto bytes = get(kStateFamily, row_key);
  if (!bytes) return std::unexpected(bytes.error());
  if (!*bytes) return RecordPtr();
  const Result<RecordRow> row = stored_rows::record(row_key, **bytes);
  if (!row) return std::unexpected(database_.bad_row(kStateFamily, row.error()));
  return row->record;
}

void SwarmLog::put_bounds(const LogBounds& bounds, rocksdb::WriteBatch& batch) const {
  check_batched(batch.Put(database_.family(kLogFamily), prefix_, encode_bounds(bounds)));
}

void SwarmLog::put_entry(const LogPosition& end, std::string_view bytes,
                         rocksdb::WriteBatch& batch) const {
  check_batched(batch.Put(database_.family(kLogFamily), entry_key(end), bytes));
}

void SwarmLog::erase_entries(const LogPosition& after, const LogPosition& through,
                             rocksdb::WriteBatch& batch) const {
  check_batched(batch.DeleteRange(database_.family(kLogFamily), entry_key(after),
                                  entry_key(just_after(through))));
}

void SwarmLog::put_checkpointed(std::string_view row_key, const Record* record,
                                rocksdb::WriteBatch& batch) const {
  rocksdb::ColumnFamilyHandle* family = database_.family(kStateFamily);
  check_batched(record != nullptr ? batch.Put(family, row_key, encode_record(*record))
                                  : batch.Delete(family, row_key));
}

}  // namespace waggle::oplog
