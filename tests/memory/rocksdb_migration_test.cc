#include "memory/rocksdb_migration.h"

#include <algorithm>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "coordinator/state/member_entry.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_list.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "protocol/storage/side_tables.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test::migration {

// One swarm as a store of format 7 holds it.
struct OldStore {
  void add_record(const std::string& key, const std::string& text, Metadata metadata = {}) {
    swarm.head = swarm.head.next();
    auto record = std::make_shared<Record>(*text_record(text, swarm.head.value()));
    record->metadata = std::move(metadata);
    rows.emplace_back(record_row("s", key, std::move(record)));
  }
  void add_side_row(AuxTable table, const std::string& key, const std::string& value = "1") {
    rows.emplace_back(AuxRow{swarm.swarm, table, key, value});
  }
  // Returns the keys of the list, and of the paths that it has kept.
  std::vector<Key> add_list(const std::vector<std::string>& paths, std::size_t kept) {
    ClaimRequest take;
    BOOST_REQUIRE(set_claimed_paths(take, paths));
    Claim list = claim_on(take.pattern);
    list.paths = take.paths;
    list.holder = {AgentId("ada"), Incarnation(1)};
    list.token = swarm.last_token = swarm.last_token.next();
    list.ttl_millis = 60'000;
    std::vector<Claim> claims = listed_claims(list);
    claims.resize(kept);
    claims.insert(claims.begin(), list);
    std::vector<Key> keys;
    for (const Claim& claim : claims)
      add_record(keys.emplace_back(claim_key(claim.pattern)).value(),
                 claim.part_of.empty() ? "checkpoint" : "", to_metadata(claim));
    return keys;
  }
  void write() {
    rows.emplace_back(swarm);
    BOOST_REQUIRE(open_store(options_for(scratch.store()))->commit(synced(rows)) ==
                  CommitResult::kDone);
    const auto database =
        RocksdbDatabase::open(scratch.database(), coordinator_database(), {1 << 20, 64, nullptr},
                              RocksdbDatabase::Recovery::kStrict)
            .value();
    BOOST_REQUIRE(database->db().Put({}, database->family("meta"), store_keys::kFormat, "7").ok());
  }
  [[nodiscard]] CoordinatorState load() const {
    return open_store(options_for(scratch.store()))->load_coordinator().value();
  }
  CoordinatorState migrated() {
    write();
    return load();
  }

  Scratch scratch;
  SwarmRow swarm = swarm_row("s", 0);
  std::vector<Row> rows = {StoreRow{Epoch(7), {}}};
};

std::string tables_of(const CoordinatorState& state) {
  std::string letters;
  for (const AuxRow& row : state.aux) letters += std::to_underlying(row.table);
  return letters;
}

BOOST_FIXTURE_TEST_SUITE(rocksdb_migration_test, OldStore)

BOOST_AUTO_TEST_CASE(side_rows_are_erased_only_if_the_last_release_did_not_maintain_them) {
  for (const bool outdated : {false, true}) {
    OldStore old;
    old.swarm.aux_outdated = outdated;
    old.add_record("~presence//private/1", "");
    old.add_side_row(AuxTable::kPresenceMarkers, hashed_row_key("~presence//private/1"));
    old.add_side_row(AuxTable::kPresenceMarkers, hashed_row_key("~presence//private/keyless"));
    old.add_side_row(AuxTable::kEphemeralWriters, "hash");
    old.add_side_row(static_cast<AuxTable>('x'), "groups");
    const CoordinatorState state = old.migrated();
    BOOST_TEST(tables_of(state) == (outdated ? "p" : "ppw"));
    BOOST_TEST(!state.swarms.at(0).aux_outdated);
  }
}

BOOST_AUTO_TEST_CASE(the_check_of_an_upload_that_has_ended_is_erased) {
  const std::string running =
      "\x01k\x01"
      "a"
      "1234567c";
  for (const std::string& key : {running, running + 'c',
                                 std::string("\x01k\x01"
                                             "a"
                                             "12345678c")})
    add_side_row(AuxTable::kUploads, key);
  const CoordinatorState state = migrated();
  BOOST_REQUIRE_EQUAL(tables_of(state), "uu");
  BOOST_TEST(state.aux[0].key == running);
  BOOST_TEST(state.aux[1].key == running + 'c');
}

BOOST_AUTO_TEST_CASE(a_list_of_members_moves_from_records_to_its_side_table) {
  add_record("~mailbox/ada", "member");
  add_record("~mailbox/bob", "");
  const CoordinatorState state = migrated();
  BOOST_REQUIRE_EQUAL(tables_of(state), "mmnn");
  for (const AuxRow& row : {state.aux[0], state.aux[1]})
    BOOST_TEST(decode_fields<coord::MemberState>(row.value).value().joined == (row.key == "ada"));
  CoreBench bench(CoreBench::defaults(), state);
  bench.wait(1);
  BOOST_TEST(!bench.core.swarm(swarm.swarm)->find(Key("~mailbox/ada"))->live());
  BOOST_TEST(std::ranges::count_if(bench.rows<AuxRow>(), [](const AuxRow* row) {
               return row->table == AuxTable::kMigratedRecords && row->value.empty();
             }) == 2);
}

BOOST_AUTO_TEST_CASE(a_list_that_has_lost_a_path_ends_and_keeps_its_checkpoint) {
  const std::vector<Key> whole = add_list({"a", "b"}, 2);
  const std::vector<Key> partial = add_list({"c", "d"}, 1);
  CoreBench bench(CoreBench::defaults(), migrated());
  bench.wait(1);
  const auto find = [&](const Key& key) { return bench.core.swarm(swarm.swarm)->find(key); };
  for (const Key& key : whole) BOOST_TEST(claim_of(key, *find(key)).has_value());
  for (const Key& key : partial) BOOST_TEST(!claim_of(key, *find(key)).has_value());
  BOOST_TEST(checkpoint_of(find(partial[0]).get()).value().bytes == "checkpoint");
}

BOOST_AUTO_TEST_CASE(a_record_that_has_changed_since_the_migration_is_left_alone) {
  add_record("~mailbox/ada", "member");
  CoordinatorState state = migrated();
  state.records.at(0).record = text_record("later", 2);
  state.swarms.at(0).head = Revision(2);
  CoreBench bench(CoreBench::defaults(), state);
  bench.wait(1);
  BOOST_TEST(bench.core.swarm(swarm.swarm)->find(Key("~mailbox/ada"))->live());
}

BOOST_AUTO_TEST_CASE(a_snapshot_keeps_the_old_format_and_its_restore_migrates) {
  add_side_row(static_cast<AuxTable>('x'), "groups");
  write();
  std::string bytes;
  std::string holder;
  const auto keep = [&](std::string_view part) {
    bytes += part;
    return Status();
  };
  BOOST_TEST(save_store(scratch.store(), {}, nullptr, keep, holder).value().head.store_format ==
             7U);
  write_file(scratch.root() + "/saved", bytes);
  const std::string restored = scratch.root() + "/restored";
  BOOST_REQUIRE(restore_snapshot({scratch.root() + "/saved", restored, Epoch(8)}));
  BOOST_TEST(save_store(restored, {}, nullptr, keep, holder).value().head.store_format ==
             kStoreFormat);
  BOOST_TEST(open_store(options_for(restored))->load_coordinator().value().aux.empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::migration
