#include "memory/database/rocksdb_recovery.h"

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "memory/log/log_replay.h"
#include "memory/log/rocksdb_amendments.h"
#include "memory/log/rocksdb_log.h"
#include "memory/rows/compact_receipt.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/compact_outcomes.h"

namespace waggle::oplog {
namespace {

struct StateVisitor {
  RocksdbDatabase::Visit stored;  // a row that neither the log nor an amendment changes
  std::function<Status(std::string_view row_key, const RecordPtr&)> replayed;
  std::function<void(std::string_view row_key, const RecordPtr&)> superseded;
};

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

Status replay_swarm(const SwarmLog& log, LogReplay& replay) {
  const auto bounds = log.bounds();
  if (!bounds) return std::unexpected(bounds.error());
  if (!*bounds) return log.damaged("its bounds are missing");
  std::uint64_t end = (*bounds)->start.offset;
  Status read = log.read_after((*bounds)->start, [&](const LogPosition& position, LogEntry& entry) {
    replay.add(log.swarm(), entry);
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

Status replay_all(RocksdbDatabase& database, const rocksdb::Snapshot* at, LogReplay& replay) {
  if (!database.has_log()) return {};
  rocksdb::ReadOptions options;
  options.snapshot = at;
  const std::unique_ptr<rocksdb::Iterator> row(
      database.db().NewIterator(options, database.family(kLogFamily)));
  const std::string incoming = incoming_prefix(database, at);
  for (row->SeekToFirst(); row->Valid();) {
    // A swarm's first row is its bounds.
    const std::string key = row->key().ToString();
    if (!incoming.empty() && key.starts_with(incoming)) {
      row->Seek(key + '\xff');
      continue;
    }
    const auto first = store_keys::read_state(key);
    if (!first || !first->key.empty())
      return std::unexpected(database.damaged(
          kLogFamily, "'" + stored_rows::shown(key) + "' belongs to no operation log"));
    if (Status read = replay_swarm(SwarmLog(database, first->swarm, at), replay); !read)
      return read;
    row->Seek(key + '\xff');
  }
  if (!row->status().ok()) return std::unexpected(database.read_error(kLogFamily, row->status()));
  return {};
}

// Merges the checkpoint, the log and the amendments in the order of their keys.
Status scan_state(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                  const StateVisitor& visit) {
  LogReplay replay;
  if (Status read = replay_all(database, at, replay); !read) return read;
  const std::vector<LogReplay::Item*> changed = replay.sorted_by_key();
  AmendmentReader amendments;
  if (Status read = amendments.load(database, at); !read) return read;

  auto next = changed.begin();
  const auto emit_next = [&](RecordPtr base) -> Status {
    const std::string& key = (*next)->row_key;
    const KeyReplay steps = std::move((*next++)->steps);
    const auto record =
        steps.finish(std::move(base), [&](const RecordPtr& old) { visit.superseded(key, old); });
    if (!record)
      return std::unexpected(
          database.bad_row(kLogFamily, stored_rows::bad_value(key, record.error())));
    return *record ? visit.replayed(key, amendments.apply(key, *record)) : Status();
  };
  const auto merge_row = [&](std::string_view key, std::string_view value) -> Status {
    while (next != changed.end() && (*next)->row_key < key)
      if (Status emitted = emit_next(nullptr); !emitted) return emitted;
    const bool logged = next != changed.end() && (*next)->row_key == key;
    if (!logged && !amendments.contains(key)) return visit.stored(key, value);
    const Result<RecordRow> base = stored_rows::record(key, value);
    if (base && logged) return emit_next(base->record);
    if (base) return visit.replayed(key, amendments.apply(key, base->record));
    if (logged) ++next;
    return visit.stored(key, value);  // the visitor reports the damage
  };
  Status read = database.scan(kStateFamily, {}, {}, merge_row, at);
  while (read && next != changed.end()) read = emit_next(nullptr);
  return read;
}

}  // namespace

Status recover_records(RocksdbDatabase& database, CoordinatorState& state) {
  RecentVersions recent;
  const StateVisitor visit{
      [&](std::string_view key, std::string_view value) -> Status {
        Result<RecordRow> row = stored_rows::record(key, value);
        if (!row) return std::unexpected(database.bad_row(kStateFamily, row.error()));
        state.records.push_back(*std::move(row));
        return {};
      },
      [&](std::string_view key, const RecordPtr& record) {
        state.records.push_back(row_at(key, record));
        return Status();
      },
      [&](std::string_view key, const RecordPtr& record) { recent.add(key, record); }};
  Status read = scan_state(database, nullptr, visit);
  recent.move_to(state.earlier);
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
  if (family == "outcomes") {
    const auto expand = [&](std::string_view key, std::string_view value) {
      const auto outcomes = decode_compact_outcomes(value);
      return outcomes ? visible(key, encode_stored(*outcomes)) : visible(key, value);
    };
    return database.scan(family, {}, {}, expand, at);
  }
  if (family == "receipts") {
    const auto expand = [&](std::string_view key, std::string_view value) {
      if (!is_compact_receipt(value)) return visible(key, value);
      const Result<ReceiptRow> row = stored_rows::receipt(key, value);
      return row ? visible(key, encode_stored(row->receipt)) : visible(key, value);
    };
    return database.scan(family, {}, {}, expand, at);
  }
  if (family == "meta") {
    const auto skip_amendments = [&](std::string_view key, std::string_view value) {
      return key.starts_with(store_keys::kAmendedPrefix) ? Status() : visible(key, value);
    };
    return database.scan(family, {}, {}, skip_amendments, at);
  }
  if (family != kStateFamily) return database.scan(family, {}, {}, visible, at);
  const auto encode = [&](std::string_view key, const RecordPtr& record) {
    return visible(key, encode_record(*record));
  };
  return scan_state(database, at, {visible, encode, [](std::string_view, const RecordPtr&) {}});
}

}  // namespace waggle::oplog
