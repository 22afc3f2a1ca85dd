#include <algorithm>
#include <random>
#include <utility>

#include "base/limits.h"
#include "memory/database/rocksdb_database.h"
#include "memory/replicated/swarm_transfer.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/storage/swarm_epoch.h"

namespace waggle::cluster {
namespace {

constexpr std::string_view kMeta = "meta";
constexpr std::size_t kTransferEntryBytes = std::size_t{512} << 10;

// All rows of a swarm except its SwarmRow, by family.
std::vector<std::pair<std::string_view, RowRange>> ranges_of(const SwarmId& swarm) {
  const std::string prefix = store_keys::state(swarm, Key());
  std::vector<std::pair<std::string_view, RowRange>> ranges;
  for (const std::string_view kind : {store_keys::kAmendedPrefix, store_keys::kAuxPrefix})
    ranges.emplace_back(kMeta, store_keys::starting_with(std::string(kind) + prefix));
  for (const std::string& family : coordinator_database().families)
    ranges.emplace_back(family, store_keys::starting_with(prefix));
  return ranges;
}

// The mark makes the shard rewrite its files and its checkpoint, as after a purge.
void mark_purged(ChangeList& changes) {
  changes.add(ChangeKind::kPut, kMeta, std::string(store_keys::kPurged), "1");
}

// A later purge would not reach this shard, so the bytes have to go now.
void erase_swarm(const SwarmId& swarm, ChangeList& changes) {
  for (auto& [family, range] : ranges_of(swarm))
    changes.add(ChangeKind::kDeleteRange, family, std::move(range.begin), std::move(range.end));
  changes.add(ChangeKind::kDelete, kMeta, store_keys::swarm(swarm));
  mark_purged(changes);
}

// The swarm goes on using this store's epoch elsewhere. If its name ever returns here without it,
// the new swarm must not give out the same cursors again, so it gets an epoch of its own.
void leave_placeholder(const SwarmId& swarm, ChangeList& changes) {
  std::random_device random;
  SwarmRow row{};
  row.swarm = swarm;
  row.deleted = true;
  row.own_epoch = {Epoch((std::uint64_t{random()} << 32) | random() | 1), {}};
  changes.add(ChangeKind::kPut, kMeta, store_keys::swarm(swarm), encode_stored(row));
}

bool is_placeholder(const SwarmRow& row) {
  return row.deleted && !row.head && row.own_epoch;
}

// Empty if there is no such row.
Result<std::string> read_meta(const SwarmTransfer::ReadRows& read, std::string_view key) {
  Result<RowPage> page = read(kMeta, {std::string(key), std::string(key) + '\0'});
  if (!page) return std::unexpected(page.error());
  return page->rows.empty() ? std::string() : std::move(page->rows.front().second);
}

// Fails with kNotFound if there is no such row.
template <typename T>
Result<T> read_meta_row(const SwarmTransfer::ReadRows& read, std::string_view key) {
  const Result<std::string> value = read_meta(read, key);
  if (!value) return std::unexpected(value.error());
  if (value->empty())
    return failed(Code::kNotFound, "the row '" + std::string(key) + "' is missing");
  return stored_rows::decode<T>(key, *value);
}

SwarmTransfer::ReadRows reader_of(ShardCopy& copy) {
  return std::bind_front(&ShardCopy::read_rows, &copy);
}

void take_over_store_row(const StoreRow& source, const SwarmId& swarm, StoreRow& target) {
  std::erase_if(target.schedules, [&](const StoredSchedule& one) { return one.swarm == swarm; });
  for (const StoredSchedule& schedule : source.schedules)
    if (schedule.swarm == swarm && target.schedules.size() < limits::kSchedules)
      target.schedules.push_back(schedule);
}

}  // namespace

void ChangeList::add(ChangeKind kind, std::string_view family, std::string key, std::string value) {
  bytes_ += key.size() + value.size();
  changes_.push_back({kind, family, strings_.emplace_back(std::move(key)),
                      strings_.emplace_back(std::move(value))});
}

Result<ChangeList> erase_incoming(ShardCopy& copy) {
  const Result<std::string> prefix = read_meta(reader_of(copy), store_keys::kIncoming);
  if (!prefix) return std::unexpected(prefix.error());
  ChangeList changes;
  const std::optional<store_keys::StateAt> at = store_keys::read_state(*prefix);
  if (!at) return changes;
  const auto row = read_meta_row<SwarmRow>(reader_of(copy), store_keys::swarm(at->swarm));
  if (!row && row.error().code != Code::kNotFound) return std::unexpected(row.error());
  if (!row || row->deleted) erase_swarm(at->swarm, changes);
  if (row && row->deleted) leave_placeholder(at->swarm, changes);
  changes.add(ChangeKind::kDelete, kMeta, std::string(store_keys::kIncoming));
  return changes;
}

Result<bool> SwarmTransfer::begin(const RecordSink& append) {
  const auto row = read_meta_row<SwarmRow>(reader_of(target_), store_keys::swarm(swarm_));
  if (!row && row.error().code != Code::kNotFound) return std::unexpected(row.error());
  if (row && !row->deleted)
    return failed(Code::kConflict, "the target shard stores another swarm of that name");
  ChangeList mark;
  mark.add(ChangeKind::kPut, kMeta, std::string(store_keys::kIncoming),
           store_keys::state(swarm_, Key()));
  if (const Status marked = target_.append(term_, mark.changes(), append); !marked)
    return std::unexpected(marked.error());
  return !row || is_placeholder(*row);
}

Result<RowPage> SwarmTransfer::read_source(std::string_view family, const RowRange& range) {
  Result<RowPage> page = source_(family, range);
  if (!page) return page;
  last_read_ = page->position;
  if (!first_read_) first_read_ = page->position;
  return page;
}

Result<std::string> SwarmTransfer::compare_page(std::string_view family, const RowRange& range,
                                                ChangeList& changes) {
  Result<RowPage> wanted = read_source(family, range);
  if (!wanted) return std::unexpected(wanted.error());
  // This page may end earlier.
  Result<RowPage> held = target_.read_rows(family, {range.begin, wanted->end});
  if (!held) return std::unexpected(held.error());
  auto old = held->rows.begin();
  for (auto& [key, value] : wanted->rows) {
    if (key >= held->end) break;
    for (; old != held->rows.end() && old->first < key; ++old)
      changes.add(ChangeKind::kDelete, family, std::move(old->first));
    const bool present = old != held->rows.end() && old->first == key;
    if (!present || old->second != value)
      changes.add(ChangeKind::kPut, family, std::move(key), std::move(value));
    if (present) ++old;
  }
  for (; old != held->rows.end(); ++old)
    changes.add(ChangeKind::kDelete, family, std::move(old->first));
  return std::move(held->end);
}

Result<std::size_t> SwarmTransfer::copy_rows(const RecordSink& append) {
  std::size_t total = 0;
  ChangeList changes;
  const auto flush = [&] {
    const ChangeList entry = std::exchange(changes, {});
    total += entry.bytes();
    return target_.append(term_, entry.changes(), append);
  };
  for (auto& [family, rest] : ranges_of(swarm_)) {
    while (rest.begin < rest.end) {
      Result<std::string> next = compare_page(family, rest, changes);
      if (!next) return std::unexpected(next.error());
      rest.begin = *std::move(next);
      if (changes.bytes() < kTransferEntryBytes) continue;
      if (const Status written = flush(); !written) return std::unexpected(written.error());
    }
  }
  if (const Status written = flush(); !written) return std::unexpected(written.error());
  return total;
}

Result<SwarmTransfer::Handover> SwarmTransfer::prepare_handover() {
  const ReadRows source = std::bind_front(&SwarmTransfer::read_source, this);
  Result<SwarmRow> swarm = read_meta_row<SwarmRow>(source, store_keys::swarm(swarm_));
  if (!swarm) return std::unexpected(swarm.error());
  if (swarm->deleted) return failed(Code::kNotFound, "the swarm was deleted");
  const Result<StoreRow> from = read_meta_row<StoreRow>(source, store_keys::kStore);
  if (!from) return std::unexpected(from.error());
  Result<StoreRow> to = read_meta_row<StoreRow>(reader_of(target_), store_keys::kStore);
  if (!to) return std::unexpected(to.error());
  keep_epoch(*from, *swarm);
  swarm->channel.clear();
  take_over_store_row(*from, swarm_, *to);

  Handover handover{.arrival = {}, .departure = {}, .source = last_read_};
  ChangeList& arrival = handover.arrival;
  arrival.add(ChangeKind::kPut, kMeta, std::string(store_keys::kStore), encode_stored(*to));
  arrival.add(ChangeKind::kPut, kMeta, store_keys::swarm(swarm_), encode_stored(*swarm));
  arrival.add(ChangeKind::kDelete, kMeta, std::string(store_keys::kIncoming));
  // A value that was purged during the transfer may have been copied before.
  if (first_read_.value_or(last_read_).last_purge != last_read_.last_purge) mark_purged(arrival);
  erase_swarm(swarm_, handover.departure);
  leave_placeholder(swarm_, handover.departure);
  return handover;
}

}  // namespace waggle::cluster
