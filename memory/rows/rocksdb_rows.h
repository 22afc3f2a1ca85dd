#pragma once

// Rows as RocksDB holds them: a row becomes operations of a write batch, and families become what
// load gives. The layout is in store_keys.h. What comes out must be what RowTable gives for the
// same rows; tests/memory compares the two.

#include <cstdint>
#include <vector>

#include <rocksdb/write_batch.h>

#include "base/status.h"
#include "memory/commit_store.h"
#include "memory/database/head_marker.h"
#include "memory/database/rocksdb_database.h"
#include "memory/rows/writer_journal.h"
#include "protocol/storage/row.h"

namespace waggle {

// Leaves a coordinator's records and writers to LogWriter.
// REQUIRES: the rows are of the database's kind.
void add_rows(RocksdbDatabase& database, const std::vector<Row>& rows, rocksdb::WriteBatch& batch);
void add_writer_rows(RocksdbDatabase& database, WriterJournal& journal,
                     const std::vector<Row>& rows, rocksdb::WriteBatch& batch);
// Of an agent's store: with this one so many batches are synced.
void add_batch_count(RocksdbDatabase& database, std::uint64_t batches, rocksdb::WriteBatch& batch);

// Errors: kCorrupt with the place, kUnsupported for a value written by a newer Waggle.
[[nodiscard]] Result<StoreRow> load_store(RocksdbDatabase& database);
[[nodiscard]] Result<std::vector<SwarmRow>> load_swarms(RocksdbDatabase& database);
[[nodiscard]] Status restore_journal(RocksdbDatabase& database, std::string_view family,
                                     WriterJournal& journal, const rocksdb::Snapshot* at = nullptr);
// Scans `writers` or `outcomes` with the WriterJournal applied.
[[nodiscard]] Status scan_journaled(RocksdbDatabase& database, std::string_view family,
                                    const RocksdbDatabase::Visit& visit,
                                    const rocksdb::Snapshot* at = nullptr);
// What the marker is compared with: a coordinator's, an agent's.
[[nodiscard]] Result<RecoveredHeads> load_heads(RocksdbDatabase& database);
[[nodiscard]] Result<std::uint64_t> load_batch_count(RocksdbDatabase& database);
[[nodiscard]] Result<CoordinatorState> load_coordinator_rows(RocksdbDatabase& database,
                                                             const RecordReceiver& receive);
[[nodiscard]] Result<AgentState> load_agent_rows(RocksdbDatabase& database,
                                                 const ReplicaReceiver& receive = nullptr);
[[nodiscard]] Result<std::vector<ReceiptRow>> scan_receipts(RocksdbDatabase& database,
                                                            const ReceiptScan& scan);

}  // namespace waggle
