#include "memory/log/rocksdb_amendments.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <ranges>
#include <utility>

#include "capnp/records.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {
namespace {

constexpr std::string_view kAmendmentFamily = "meta";

std::string amendment_key(std::string_view row_key) {
  return std::string(store_keys::kAmendedPrefix).append(row_key);
}

Status scan_amendments(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                       const RocksdbDatabase::Visit& visit) {
  std::string end(store_keys::kAmendedPrefix);
  ++end.back();
  return database.scan(
      kAmendmentFamily, store_keys::kAmendedPrefix, end,
      [&](std::string_view key, std::string_view value) {
        return visit(key.substr(store_keys::kAmendedPrefix.size()), value);
      },
      at);
}

// An amendment changes only the dates of repetitions, but may be the first to date the root.
PartDatesPtr amendable_dates(const PartDates& dates) {
  return std::make_shared<const PartDates>(std::from_range,
                                           dates | std::views::filter([](const PartDate& date) {
                                             return date.repeats || date.path.empty();
                                           }));
}

PartDatesPtr with_repetitions(PartDates logged, const PartDates& amended) {
  std::erase_if(logged, std::mem_fn(&PartDate::repeats));
  logged.append_range(amended | std::views::filter(&PartDate::repeats));
  std::ranges::sort(logged);
  return std::make_shared<const PartDates>(std::move(logged));
}

}  // namespace

bool has_same_shares(const Record& a, const Record& b) {
  static const MergeState kNoState;
  return (a.merge_state ? *a.merge_state : kNoState).shares ==
         (b.merge_state ? *b.merge_state : kNoState).shares;
}

Status AmendmentWriter::open() {
  return scan_amendments(database_, nullptr, [this](std::string_view row_key, std::string_view) {
    amended_.emplace(row_key);
    return Status();
  });
}

void AmendmentWriter::put(const RecordRow& row, rocksdb::WriteBatch& batch) {
  Record amendment = *row.record;
  amendment.value.reset();
  if (amendment.part_dates) amendment.part_dates = amendable_dates(*amendment.part_dates);
  std::string row_key = store_keys::state(row.swarm, row.key);
  (void)batch.Put(database_.family(kAmendmentFamily), amendment_key(row_key),
                  encode_record(amendment));
  amended_.insert(std::move(row_key));
}

bool AmendmentWriter::erase(const SwarmId& swarm, const Key& key, rocksdb::WriteBatch& batch) {
  if (amended_.empty()) return false;
  const std::string row_key = store_keys::state(swarm, key);
  if (amended_.erase(row_key) == 0) return false;
  (void)batch.Delete(database_.family(kAmendmentFamily), amendment_key(row_key));
  return true;
}

Status AmendmentReader::load(RocksdbDatabase& database, const rocksdb::Snapshot* at) {
  return scan_amendments(
      database, at, [&](std::string_view row_key, std::string_view value) -> Status {
        Result<Record> amendment = decode_record(value);
        if (!amendment)
          return std::unexpected(database.bad_row(
              kAmendmentFamily, stored_rows::bad_value(amendment_key(row_key), amendment.error())));
        rows_.emplace(row_key, *std::move(amendment));
        return {};
      });
}

RecordPtr AmendmentReader::apply(std::string_view row_key, const RecordPtr& record) const {
  const auto found = rows_.find(row_key);
  // A store that an earlier release has written may hold a row that is older than the record.
  if (found == rows_.end() || found->second.version != record->version ||
      found->second.receipts < record->receipts || !has_same_shares(found->second, *record))
    return record;
  auto amended = std::make_shared<Record>(found->second);
  amended->value = record->value;
  amended->content = record->content;
  if (record->part_dates && amended->part_dates)
    amended->part_dates = with_repetitions(*record->part_dates, *amended->part_dates);
  return amended;
}

}  // namespace waggle::oplog
