#include "memory/rocksdb_migration.h"

#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/parse_number.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/storage/side_tables.h"

namespace waggle {
namespace {

// A step reads and writes the layouts of its own time, so it does not use the cores' codecs.

// The family of the operation log held an index by revision.
Status drop_revision_index(RocksdbDatabase& database, rocksdb::WriteBatch& batch) {
  (void)batch.DeleteRange(database.family("changes"), "", "\xff");
  return {};
}

// What releases up to 0.5.0 left in one swarm, also by taking turns on a store.
class OldSwarm {
 public:
  SwarmRow row;
  std::map<std::pair<AuxTable, std::string>, std::string> side_rows;

  void add_record(const std::string& key, const RecordPtr& record, std::vector<Row>& changes) {
    if (row.aux_outdated && key.starts_with(presence::kMarkerKeys))
      erase_outdated_marker(key, *record, changes);
    if (!record->live()) return;
    if (key.starts_with(kMailKeys) && key.find('/', kMailKeys.size()) == std::string::npos)
      import_member(key, *record, changes);
    if (is_claim_key(key) && record->metadata.contains("holder")) {
      const std::string list = metadata_text(record->metadata, "part_of");
      if (!list.empty() || key.contains(kPathListMark))
        lists_[list.empty() ? key.substr(kClaimKeys.size()) : list].emplace(key, record);
    }
  }

  void finish(std::vector<Row>& changes) {
    for (const auto& [name, records] : lists_) end_incomplete_list(name, records, changes);
    for (const auto& [place, value] : side_rows)
      if (is_obsolete(place.first, place.second))
        changes.emplace_back(AuxRow{row.swarm, place.first, place.second, {}});
    if (std::exchange(row.aux_outdated, false)) changes.emplace_back(row);
  }

 private:
  static constexpr auto kFormatMarks = static_cast<AuxTable>('x');
  static constexpr std::string_view kPathListMark = "//+";
  using Records = std::map<std::string, RecordPtr>;

  [[nodiscard]] bool is_obsolete(AuxTable table, const std::string& key) const {
    if (table == AuxTable::kEphemeralWriters) return row.aux_outdated;
    if (table != AuxTable::kUploads) return table == kFormatMarks;
    // A release without content checks ended an upload, and left the row of its check behind.
    ByteReader name("upload", key);
    (void)name.string(key.size());
    (void)name.string(key.size());
    (void)name.fixed64();
    return !name.failed() && name.remaining() == 1 &&
           !side_rows.contains({table, key.substr(0, key.size() - 1)});
  }

  // Only the marker's key was maintained. A row that overflowed after the key's deletion stays.
  void erase_outdated_marker(const std::string& key, const Record& record,
                             std::vector<Row>& changes) const {
    const auto found = side_rows.find({AuxTable::kPresenceMarkers, hashed_row_key(key)});
    if (found == side_rows.end()) return;
    if (record.live() ||
        record.commit_wall_millis > ByteReader("marker", found->second).signed_number())
      changes.emplace_back(AuxRow{row.swarm, found->first.first, found->first.second, {}});
  }

  // The list of members was kept in records.
  void import_member(const std::string& key, const Record& record,
                     std::vector<Row>& changes) const {
    using std::chrono::minutes;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    ByteWriter entry;  // whether it has joined, when it was last present, and its silence
    entry.u8(register_of(&record) == Register{ContentType::kText, "member"} ? 1 : 0);
    entry.number(static_cast<std::uint64_t>(std::chrono::duration_cast<minutes>(now).count()));
    entry.number(0);
    const std::string agent = key.substr(kMailKeys.size());
    if (!side_rows.contains({AuxTable::kMembers, agent}))
      changes.emplace_back(AuxRow{row.swarm, AuxTable::kMembers, agent, entry.take()});
    changes.emplace_back(record_change(key, {record.version}));
  }

  // Version 0.2.0 ended the paths of a list one by one. The name of a list ends with "//+N-HASH",
  // and it has a record for itself and for each of N + 1 paths.
  void end_incomplete_list(const std::string& name, const Records& records,
                           std::vector<Row>& changes) const {
    const std::size_t mark = name.rfind(kPathListMark);
    if (mark == std::string::npos || !name.starts_with("~path/")) return;
    const std::string suffix = name.substr(mark + kPathListMark.size());
    const auto others = parse_number<std::uint32_t>(suffix.substr(0, suffix.find('-')));
    if (!others || records.size() >= std::size_t{*others} + 2) return;
    for (const auto& [key, record] : records) {
      MigratedRecord ended{record->version};
      if (register_of(record.get()) != Register{ContentType::kText, {}})  // it has a checkpoint
        ended.metadata = {{"ended", "some of its paths were lost"},
                          {"held_by", metadata_text(record->metadata, "holder")},
                          {"token", metadata_text(record->metadata, "token")}};
      changes.emplace_back(record_change(key, ended));
    }
  }

  [[nodiscard]] AuxRow record_change(const std::string& key, const MigratedRecord& change) const {
    return {row.swarm, AuxTable::kMigratedRecords, key, encode_fields(change)};
  }

  std::map<std::string, Records> lists_;  // by the claim's name
};

Status repair_old_swarms(RocksdbDatabase& database, rocksdb::WriteBatch& batch) {
  Result<std::vector<SwarmRow>> rows = load_swarms(database);
  if (!rows) return std::unexpected(rows.error());
  std::map<SwarmId, OldSwarm> swarms;
  for (const SwarmRow& row : *rows) swarms[row.swarm].row = row;
  const store_keys::Range range = store_keys::starting_with(store_keys::kAuxPrefix);
  Status read = database.scan("meta", range.begin, range.end, [&](auto key, auto value) -> Status {
    const Result<AuxRow> row = stored_rows::aux(key, value);
    if (!row) return std::unexpected(database.bad_row("meta", row.error()));
    if (const auto swarm = swarms.find(row->swarm); swarm != swarms.end())
      swarm->second.side_rows[{row->table, row->key}] = row->value;
    return {};
  });
  std::vector<Row> changes;
  const auto add = [&](const RecordRow& row) {
    if (const auto swarm = swarms.find(row.swarm); swarm != swarms.end())
      swarm->second.add_record(row.key.value(), row.record, changes);
  };
  std::vector<RecordRow> earlier;
  if (read) read = oplog::recover_records(database, add, earlier);
  for (auto& [id, swarm] : swarms) swarm.finish(changes);
  add_rows(database, changes, batch);
  return read;
}

struct MigrationStep {
  std::uint64_t format;  // that the store has afterwards
  const DatabaseKind& (*kind)();
  Status (*add_changes)(RocksdbDatabase&, rocksdb::WriteBatch&);
};

// For a new format, raise kStoreFormat. If rows must change too, append a step for each kind of
// store that has them.
constexpr MigrationStep kMigrationSteps[] = {
    {kFirstLogStoreFormat, coordinator_database, drop_revision_index},
    {8, coordinator_database, repair_old_swarms},
};

}  // namespace

Status migrate(RocksdbDatabase& database, const MigrationWriter& write) {
  Result<std::uint64_t> format = database.format();
  if (!format || database.read_only()) return to_status(format);
  const auto raise_to = [&](std::uint64_t next, rocksdb::WriteBatch& batch) -> Status {
    format = next;
    (void)batch.Put(database.family("meta"), store_keys::kFormat, std::to_string(next));
    if (write) return write(batch);
    rocksdb::WriteOptions synced;
    synced.sync = true;
    const rocksdb::Status written = database.write(synced, batch);
    if (written.ok()) return {};
    return failed(Code::kUnavailable,
                  database.db().GetName() + ": cannot be migrated: " + written.ToString());
  };
  for (const MigrationStep& step : kMigrationSteps) {
    if (step.format <= *format || step.kind().name != database.kind().name) continue;
    rocksdb::WriteBatch batch;
    Status done = step.add_changes(database, batch);
    if (done) done = raise_to(step.format, batch);
    if (!done) return done;
  }
  rocksdb::WriteBatch batch;
  return *format < database.kind().format ? raise_to(database.kind().format, batch) : Status();
}

}  // namespace waggle
