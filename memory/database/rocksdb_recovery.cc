#include "memory/database/rocksdb_recovery.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "memory/log/log_replay.h"
#include "memory/log/rocksdb_amendments.h"
#include "memory/log/rocksdb_log.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle::oplog {
namespace {

// A scan in key order replays the log in parts. Each takes about this many samples' worth of
// memory.
constexpr std::size_t kReplayBytesPerSample = std::size_t{256} << 10;
constexpr std::size_t kSamplesPerPart = 64;
constexpr std::size_t kMaxParts = 8;  // each reads the whole log

using VisitEntry = std::function<void(const SwarmId&, LogEntry&)>;

RecordRow row_at(std::string_view row_key, const RecordPtr& record) {
  store_keys::StateAt at = store_keys::read_state(row_key).value();
  return {std::move(at.swarm), std::move(at.key), record};
}

// Keeps the newest superseded records that fit in a fixed amount of memory.
class RecentVersions {
 public:
  void add(std::string_view row_key, const RecordPtr& record) {
    if (!record->live() || !is_worth_a_delta(*record->value)) return;
    bytes_ += cost(*record);
    rows_.emplace(record->version, row_at(row_key, record));
    for (; bytes_ > kMaxBytes; rows_.erase(rows_.begin()))
      bytes_ -= cost(*rows_.begin()->second.record);
  }
  void move_to(std::vector<RecordRow>& rows) {
    for (auto& [version, row] : rows_) rows.push_back(std::move(row));
  }

 private:
  static constexpr std::size_t kMaxBytes = std::size_t{32} << 20;
  // Versions of the other types share most of their structure.
  static std::size_t cost(const Record& record) {
    return type_of(*record.value) == ValueType::kRegister ? size_of(*record.value) : 2048;
  }

  std::multimap<Revision, RecordRow> rows_;
  std::size_t bytes_ = 0;
};

Status read_log(const SwarmLog& log, const VisitEntry& visit) {
  const auto bounds = log.bounds();
  if (!bounds) return std::unexpected(bounds.error());
  if (!*bounds) return log.damaged("its bounds are missing");
  std::uint64_t end = (*bounds)->start.offset;
  Status read = log.read_after((*bounds)->start, [&](const LogPosition& position, LogEntry& entry) {
    visit(log.swarm(), entry);
    end = position.offset;
    return true;
  });
  if (read && end < (*bounds)->expired.offset) return log.damaged("its last entries are missing");
  return read;
}

// The prefix of the rows of a swarm that is still being copied here, or empty.
std::string incoming_prefix(RocksdbDatabase& database, const rocksdb::Snapshot* at) {
  // Damage is reported by whoever reads the whole family.
  return database.meta(store_keys::kIncoming, at).value_or("");
}

Status read_logs(RocksdbDatabase& database, const rocksdb::Snapshot* at, const VisitEntry& visit) {
  if (!database.has_log()) return {};
  const std::string incoming = incoming_prefix(database, at);
  for (std::string from;;) {
    // A swarm's first row is its bounds.
    std::string key;
    const auto take = [&](std::string_view row, std::string_view) {
      key = row;
      return false;
    };
    Status found = database.walk(kLogFamily, from, {}, RocksdbDatabase::Walk::kForward, take, at);
    if (!found || key.empty()) return found;
    from = key + '\xff';
    if (!incoming.empty() && key.starts_with(incoming)) continue;
    const auto first = store_keys::read_state(key);
    if (!first || !first->key.empty())
      return std::unexpected(database.damaged(
          kLogFamily, "'" + stored_rows::shown(key) + "' belongs to no operation log"));
    if (Status read = read_log(SwarmLog(database, first->swarm, at), visit); !read) return read;
  }
}

// The key's current record, or null if it was removed. Releases the item.
Result<RecordPtr> finish_item(RocksdbDatabase& database, const AmendmentReader& amendments,
                              KeyReplay& item, RecordPtr base, RecentVersions* recent) {
  const auto superseded = [&](const RecordPtr& old) {
    if (recent != nullptr) recent->add(item.row_key(), old);
  };
  const Result<RecordPtr> record = item.finish(std::move(base), superseded);
  item.release();
  if (!record)
    return std::unexpected(
        database.bad_row(kLogFamily, stored_rows::bad_value(item.row_key(), record.error())));
  return *record ? amendments.apply(item.row_key(), *record) : nullptr;
}

// Merges the checkpoint, the log and the amendments in the order of their keys. An empty end of the
// range is no limit.
Status scan_state_part(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                       const AmendmentReader& amendments, const store_keys::Range& range,
                       const RocksdbDatabase::Visit& visit) {
  LogReplay replay;
  Status read = read_logs(database, at, [&](const SwarmId& swarm, LogEntry& entry) {
    std::string key = store_keys::state(swarm, Key());
    const std::size_t prefix = key.size();
    std::erase_if(entry.ops, [&](const LoggedOp& op) {
      key.replace(prefix, std::string::npos, op.key);
      return key < range.begin || (!range.end.empty() && key >= range.end);
    });
    replay.add(swarm, entry);
  });
  if (!read) return read;
  const std::vector<KeyReplay*> changed = replay.sorted_by_key();
  auto next = changed.begin();
  const auto emit_next = [&](RecordPtr base) -> Status {
    KeyReplay& item = **next++;
    const auto record = finish_item(database, amendments, item, std::move(base), nullptr);
    if (!record) return std::unexpected(record.error());
    return *record ? visit(item.row_key(), encode_record(**record)) : Status();
  };
  const auto merge_row = [&](std::string_view key, std::string_view value) -> Status {
    while (next != changed.end() && (*next)->row_key() < key)
      if (Status emitted = emit_next(nullptr); !emitted) return emitted;
    const bool logged = next != changed.end() && (*next)->row_key() == key;
    if (!logged && !amendments.contains(key)) return visit(key, value);
    const Result<RecordRow> base = stored_rows::record(key, value);
    if (base && logged) return emit_next(base->record);
    if (base) return visit(key, encode_record(*amendments.apply(key, base->record)));
    if (logged) ++next;
    return visit(key, value);  // the visitor reports the damage
  };
  read = database.scan(kStateFamily, range.begin, range.end, merge_row, at);
  while (read && next != changed.end()) read = emit_next(nullptr);
  return read;
}

Status scan_state(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                  const RocksdbDatabase::Visit& visit) {
  std::vector<std::string> samples;
  std::size_t bytes = 0;
  Status read = read_logs(database, at, [&](const SwarmId& swarm, LogEntry& entry) {
    for (const LoggedOp& op : entry.ops) {
      bytes += 2 * sizeof(KeyReplay) + op.key.size() + op.image.size();
      while (samples.size() < bytes / kReplayBytesPerSample)
        samples.push_back(store_keys::state(swarm, Key(op.key)));
    }
  });
  std::ranges::sort(samples);
  AmendmentReader amendments;
  if (read) read = amendments.load(database, at);
  store_keys::Range part;
  const std::size_t step = std::max(kSamplesPerPart, samples.size() / kMaxParts + 1);
  for (std::size_t end = step; read; end += step) {
    part.begin = std::exchange(part.end, end < samples.size() ? samples[end] : "");
    if (part.end.empty()) return scan_state_part(database, at, amendments, part, visit);
    if (part.begin != part.end) read = scan_state_part(database, at, amendments, part, visit);
  }
  return read;
}

}  // namespace

Status recover_records(RocksdbDatabase& database, const RecordReceiver& receive,
                       std::vector<RecordRow>& earlier) {
  LogReplay replay;
  AmendmentReader amendments;
  RecentVersions recent;
  const auto emit = [&](KeyReplay& item, RecordPtr base) -> Status {
    const auto record = finish_item(database, amendments, item, std::move(base), &recent);
    if (record && *record) receive(row_at(item.row_key(), *record));
    return to_status(record);
  };
  const auto merge_row = [&](std::string_view key, std::string_view value) -> Status {
    Result<RecordRow> row = stored_rows::record(key, value);
    if (!row) return std::unexpected(database.bad_row(kStateFamily, row.error()));
    const std::string& name = row->key.value();
    if (KeyReplay* item = replay.find(key.substr(0, key.size() - name.size()), name))
      return item->needs_base() ? emit(*item, std::move(row->record)) : Status();
    row->record = amendments.apply(key, row->record);
    receive(*row);
    return {};
  };
  Status read = read_logs(database, nullptr, std::bind_front(&LogReplay::add, &replay));
  if (read) read = amendments.load(database, nullptr);
  if (read) read = database.scan(kStateFamily, {}, {}, merge_row);
  if (read) read = replay.drain([&](KeyReplay& item) { return emit(item, nullptr); });
  recent.move_to(earlier);
  return read;
}

Status scan_checkpointed(RocksdbDatabase& database, std::string_view family,
                         const RocksdbDatabase::Visit& visit, const rocksdb::Snapshot* at) {
  if (family == kLogFamily && database.has_log()) return {};
  const std::string incoming = incoming_prefix(database, at);
  const RocksdbDatabase::Visit visible = [&](std::string_view key, std::string_view value) {
    const bool is_aux = family == "meta" && key.starts_with(store_keys::kAuxPrefix);
    const std::string_view row = key.substr(is_aux ? store_keys::kAuxPrefix.size() : 0);
    const bool hidden = family == "meta" && !is_aux
                            ? key == store_keys::kIncoming
                            : !incoming.empty() && row.starts_with(incoming);
    return hidden ? Status() : visit(key, value);
  };
  if (family == kWritersFamily || family == kOutcomesFamily)
    return scan_journaled(database, family, visible, at);
  if (family == "meta") {
    const auto skip_amendments = [&](std::string_view key, std::string_view value) {
      return key.starts_with(store_keys::kAmendedPrefix) ? Status() : visible(key, value);
    };
    return database.scan(family, {}, {}, skip_amendments, at);
  }
  if (family == kDetachedFamily) {
    // Only the history needs a released value. A swarm's releases precede its chunks.
    std::set<std::tuple<SwarmId, Key, std::uint64_t>> released;
    const auto skip_released = [&](std::string_view key, std::string_view value) {
      if (const Result<ReleaseRow> row = stored_rows::release(key, value)) {
        released.emplace(row->swarm, row->values.front().key, row->values.front().id);
        return Status();
      }
      const std::optional<ValuePlace> place = store_keys::read_chunk(key);
      return place && released.contains({place->swarm, place->key, place->id})
                 ? Status()
                 : visible(key, value);
    };
    return database.scan(family, {}, {}, skip_released, at);
  }
  if (family != kStateFamily) return database.scan(family, {}, {}, visible, at);
  return scan_state(database, at, visible);
}

}  // namespace waggle::oplog
