#include "memory/rows/rocksdb_rows.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_set>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/parse_number.h"
#include "capnp/records.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/database/scan_ahead.h"
#include "memory/rows/compact_receipt.h"
#include "memory/rows/row_table.h"
#include "memory/rows/state_digest.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"

namespace waggle {
namespace {

namespace keys = store_keys;

// One family's part of a batch. A write batch in memory fails only when it is misused.
class BatchWriter final : public RowSink {
 public:
  BatchWriter(RocksdbDatabase& database, rocksdb::WriteBatch& batch)
      : database_(database), batch_(batch) {}

  void put(std::string_view family, std::string_view key, std::string_view value) override {
    check(batch_.Put(database_.family(family), slice(key), slice(value)));
  }
  void remove(std::string_view family, std::string_view key) override {
    check(batch_.Delete(database_.family(family), slice(key)));
  }
  void remove(std::string_view family, const keys::Range& range) override {
    check(batch_.DeleteRange(database_.family(family), slice(range.begin), slice(range.end)));
  }

  void add(const StoreRow& row) { put("meta", keys::kStore, encode_stored(row)); }
  void add(const SwarmRow& row) {
    put("meta", keys::swarm(row.swarm), encode_stored(row));
    if (row.deleted) remove("receipts", keys::receipts_of(row.swarm));
  }
  // Records go to the operation log: rocksdb_log_writer.h.
  void add(const RecordRow& row) {
    if (!row.purge) return;
    remove("receipts", keys::receipts_of(row.swarm, row.key));
    remove(kDetachedFamily, keys::chunks_of(row.swarm, row.key));
  }
  void add(const ChunkRow& row) { put(kDetachedFamily, keys::chunk(row.place), row.bytes); }
  void add(const ReleaseRow& row) {
    for (const auto& [key, id, size] : row.values)
      put(kDetachedFamily, keys::release({row.swarm, row.revision, key, id}), std::to_string(size));
  }
  void add(const ForgetRow&) {}
  void add(const LogRow&) {}
  void add(const CompactRow&) {}
  // These go through the WriterJournal.
  void add(const WriterRow&) {}
  void add(const OutcomeRow&) {}
  void add(const ReceiptRow& row) {
    std::string key = keys::receipt(row.swarm, {row.receipt.key, row.at, row.index});
    put("receipts", key, encode_compact_receipt(row.receipt));
    receipts_.insert(std::move(key));
    if (row.keep > 0) keep_receipts(keys::receipts_of(row.swarm, row.receipt.key), row.keep);
  }
  void add(const ConflictRow& row) {
    const std::string key = keys::conflict({row.swarm, row.id});
    if (row.conflict)
      put("conflicts", key, encode_stored(*row.conflict));
    else
      remove("conflicts", key);
  }
  void add(const HistoryRow& row) {
    const std::string key = keys::version({row.swarm, row.key, row.version});
    if (row.record)
      put("history", key, encode_record(*row.record));
    else
      remove("history", key);
  }
  void add(const AuxRow& row) {
    if (row.value.empty())
      remove("meta", keys::aux(row));
    else
      put("meta", keys::aux(row), row.value);
  }
  void add(const IdentityRow& row) { put("meta", keys::kIdentity, encode_stored(row)); }
  void add(const OutboxRow& row) {
    const std::string key = keys::outbox({row.incarnation, row.seq});
    if (row.mutation)
      put("outbox", key, keys::order(row.order) + encode_stored(row));
    else
      remove("outbox", key);
  }
  void add(const ReplicaRow& row) {
    if (row.record)
      put("replica", row.key.value(), encode_record(*row.record));
    else
      remove("replica", row.key.value());
  }
  void add(const ReplicaCursorRow& row) {
    // One operation whatever the replica's size, and in the batch, so that no crash leaves half.
    if (row.wiped) remove("replica", keys::whole_replica());
    put("meta", keys::kCursor,
        encode_stored(HeldState{row.cursor, row.view, row.scope, row.level}));
  }

 private:
  // The newest of the range stay: those of the database and of this batch.
  void keep_receipts(const keys::Range& range, std::size_t most) {
    std::set<std::string, std::less<>> all(receipts_.lower_bound(range.begin),
                                           receipts_.lower_bound(range.end));
    // What can't be read is told by those who read it.
    (void)database_.scan("receipts", range.begin, range.end, [&](auto key, auto) -> Status {
      all.emplace(key);
      return {};
    });
    for (; all.size() > most; all.erase(all.begin())) {
      remove("receipts", *all.begin());
      receipts_.erase(*all.begin());
    }
  }

  static rocksdb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
  static void check(const rocksdb::Status& status) { WAGGLE_CHECK(status.ok(), status.ToString()); }

  RocksdbDatabase& database_;
  rocksdb::WriteBatch& batch_;
  std::set<std::string, std::less<>> receipts_;  // keys of those that the batch puts
};

// Reads families of one database; adds the place to what goes wrong.
class RowReader {
 public:
  // A journal applies to `writers` and `outcomes` only.
  explicit RowReader(RocksdbDatabase& database, const WriterJournal* journal = nullptr)
      : database_(database), journal_(journal) {}

  // The row of `meta`, or an empty one.
  template <typename T>
  Result<T> meta(std::string_view key) const {
    const Result<std::string> value = database_.meta(key);
    if (!value) return std::unexpected(value.error());
    if (value->empty()) return T{};
    Result<T> row = stored_rows::decode<T>(key, *value);
    if (!row) return std::unexpected(database_.bad_row("meta", row.error()));
    return row;
  }
  // All rows of the range that `read` gives, or of the family.
  template <typename Row>
  Status rows(std::string_view family, Result<Row> (*read)(std::string_view, std::string_view),
              std::vector<Row>& out, const keys::Range& range = {}) const {
    const auto add = [&](auto key, auto value) -> Status {
      Result<Row> row = read(key, value);
      if (!row) return std::unexpected(database_.bad_row(family, row.error()));
      out.push_back(std::move(*row));
      return {};
    };
    const auto scan = [&](const RocksdbDatabase::Visit& visit) {
      return database_.scan(family, range.begin, range.end, visit);
    };
    return journal_ != nullptr ? journal_->read(scan, family, add) : scan(add);
  }

 private:
  RocksdbDatabase& database_;
  const WriterJournal* journal_;
};

// A shorter name stands before a longer one on disk, by its length byte; load orders by the names.
template <typename Row, typename Order>
void restore_order(std::vector<Row>& rows, Order order) {
  const auto before = [&](const Row& a, const Row& b) { return order(a) < order(b); };
  if (!std::is_sorted(rows.begin(), rows.end(), before))
    std::sort(rows.begin(), rows.end(), before);
}

// Of a key that several commits of one group changed only the newest record is written: a large
// value that many edit would else be encoded once a commit. True: another row of the batch comes
// after this one for the same record.
std::vector<bool> overtaken(const std::vector<Row>& rows) {
  std::vector<bool> overtaken(rows.size());
  std::unordered_set<std::string_view> written;
  for (std::size_t i = rows.size(); i-- > 0;)
    if (const auto* replica = std::get_if<ReplicaRow>(&rows[i]))
      overtaken[i] = !written.insert(replica->key.value()).second;
  return overtaken;
}

}  // namespace

void add_rows(RocksdbDatabase& database, const std::vector<Row>& rows, rocksdb::WriteBatch& batch) {
  BatchWriter writer(database, batch);
  const std::vector<bool> skipped = overtaken(rows);
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (!skipped[i]) std::visit([&](const auto& typed) { writer.add(typed); }, rows[i]);
}

void add_writer_rows(RocksdbDatabase& database, WriterJournal& journal,
                     const std::vector<Row>& rows, rocksdb::WriteBatch& batch) {
  BatchWriter writer(database, batch);
  journal.append(rows, writer);
}

Status restore_journal(RocksdbDatabase& database, std::string_view family, WriterJournal& journal,
                       const rocksdb::Snapshot* at) {
  const auto restore = [&](std::string_view key, std::string_view value) -> Status {
    const Status restored = journal.restore(family, key, value);
    return restored ? restored : std::unexpected(database.bad_row(family, restored.error()));
  };
  return database.scan(family, {}, {}, restore, at);
}

Status scan_journaled(RocksdbDatabase& database, std::string_view family,
                      const RocksdbDatabase::Visit& visit, const rocksdb::Snapshot* at) {
  WriterJournal journal;
  if (Status read = restore_journal(database, kWritersFamily, journal, at); !read) return read;
  return journal.read([&](const auto& each) { return database.scan(family, {}, {}, each, at); },
                      family, visit);
}

void add_batch_count(RocksdbDatabase& database, std::uint64_t batches, rocksdb::WriteBatch& batch) {
  BatchWriter(database, batch).put("meta", keys::kBatches, std::to_string(batches));
}

Result<std::uint64_t> load_batch_count(RocksdbDatabase& database) {
  const Result<std::string> text = database.meta(keys::kBatches);
  if (!text) return std::unexpected(text.error());
  if (text->empty()) return 0;
  if (const auto batches = parse_number<std::uint64_t>(*text)) return *batches;
  return std::unexpected(database.damaged("meta", "the batch count is not a number"));
}

Result<StoreRow> load_store(RocksdbDatabase& database) {
  return RowReader(database).meta<StoreRow>(keys::kStore);
}

Result<std::vector<SwarmRow>> load_swarms(RocksdbDatabase& database) {
  std::vector<SwarmRow> swarms;
  Status read = RowReader(database).rows("meta", stored_rows::swarm, swarms,
                                         keys::starting_with(keys::kSwarmPrefix));
  if (!read) return std::unexpected(read.error());
  return swarms;
}

Result<RecoveredHeads> load_heads(RocksdbDatabase& database) {
  const Result<StoreRow> store = load_store(database);
  if (!store) return std::unexpected(store.error());
  Result<std::vector<SwarmRow>> swarms = load_swarms(database);
  if (!swarms) return std::unexpected(swarms.error());
  RecoveredHeads recovered;
  recovered.epoch = store->epoch;
  for (SwarmRow& row : *swarms) {
    // The marker may also be of the epoch that a swarm has kept.
    if (row.own_epoch) row.lineage.push_back({row.own_epoch->epoch, row.head});
    recovered.swarms[row.swarm] = {row.head, std::move(row.lineage), row.deleted};
  }
  return recovered;
}

Result<CoordinatorState> load_coordinator_rows(RocksdbDatabase& database,
                                               const RecordReceiver& receive) {
  const RowReader reader(database);
  CoordinatorState state;
  Result<StoreRow> store = load_store(database);
  if (!store) return std::unexpected(store.error());
  state.store = *store;
  Result<std::vector<SwarmRow>> swarms = load_swarms(database);
  if (!swarms) return std::unexpected(swarms.error());
  state.swarms = std::move(*swarms);
  DigestCheck digests;
  const auto add = [&](const RecordRow& row) {
    digests.add(row);
    receive ? receive(row) : state.records.push_back(row);
  };
  Status read = oplog::recover_records(database, add, state.earlier);
  WriterJournal journal;
  if (read) read = restore_journal(database, kWritersFamily, journal);
  const RowReader journaled(database, &journal);
  if (read) read = journaled.rows("writers", stored_rows::writer, state.writers);
  if (read) read = journaled.rows("outcomes", stored_rows::outcomes, state.outcomes);
  if (read) read = reader.rows("conflicts", stored_rows::conflict, state.conflicts);
  if (read) read = reader.rows("history", stored_rows::version, state.history);
  if (read)
    read = reader.rows("meta", stored_rows::aux, state.aux, keys::starting_with(keys::kAuxPrefix));
  if (!read) return std::unexpected(read.error());
  restore_order(state.records, [](const RecordRow& row) { return std::tie(row.swarm, row.key); });
  restore_order(state.writers, [](const WriterRow& row) {
    return std::tie(row.swarm, row.agent, row.incarnation);
  });
  restore_order(state.outcomes, [](const OutcomeRow& row) {
    return std::tie(row.swarm, row.agent, row.incarnation, row.seq);
  });
  restore_order(state.conflicts,
                [](const ConflictRow& row) { return std::tie(row.swarm, row.id); });
  restore_order(state.history,
                [](const HistoryRow& row) { return std::tie(row.swarm, row.key, row.version); });
  if (Status whole = digests.finish(state.swarms); !whole)
    return std::unexpected(database.damaged("state", whole.error().text));
  return state;
}

Result<AgentState> load_agent_rows(RocksdbDatabase& database, const ReplicaReceiver& receive) {
  const RowReader reader(database);
  AgentState state;
  Result<IdentityRow> identity = reader.meta<IdentityRow>(keys::kIdentity);
  if (!identity) return std::unexpected(identity.error());
  state.identity = std::move(*identity);
  const Result<HeldState> held = reader.meta<HeldState>(keys::kCursor);
  if (!held) return std::unexpected(held.error());
  state.cursor = held->cursor;
  state.view = held->view;
  state.scope = held->scope;
  state.level = held->level;
  Status read = scan_ahead(database, "replica", [&](auto key, auto value) -> Status {
    Result<ReplicaRow> row = stored_rows::replica(key, value);
    if (!row) return std::unexpected(database.bad_row("replica", row.error()));
    receive ? receive(*std::move(row)) : state.replica.push_back(*std::move(row));
    return {};
  });
  if (read) read = reader.rows("outbox", stored_rows::outbox, state.outbox);
  if (read)
    read = reader.rows("meta", stored_rows::aux, state.aux, keys::starting_with(keys::kAuxPrefix));
  if (!read) return std::unexpected(read.error());
  std::sort(state.outbox.begin(), state.outbox.end(), sends_before);
  return state;
}

Result<std::vector<ReceiptRow>> scan_receipts(RocksdbDatabase& database, const ReceiptScan& scan) {
  std::vector<ReceiptRow> receipts;
  if (scan.limit == 0) return receipts;
  keys::Range range =
      scan.key.empty() ? keys::receipts_of(scan.swarm) : keys::receipts_of(scan.swarm, scan.key);
  // The next key that there can be.
  if (scan.after)
    range.begin = std::max(range.begin, keys::receipt(scan.swarm, *scan.after) + '\0');
  // Ends early with a status that is not reported: enough was read.
  Status read =
      database.scan("receipts", range.begin, range.end, [&](auto key, auto value) -> Status {
        Result<ReceiptRow> row = stored_rows::receipt(key, value);
        if (!row) return std::unexpected(database.bad_row("receipts", row.error()));
        receipts.push_back(std::move(*row));
        if (receipts.size() == scan.limit) return failed(Code::kCommitted, {});
        return {};
      });
  if (!read && read.error().code != Code::kCommitted) return std::unexpected(read.error());
  return receipts;
}

}  // namespace waggle
