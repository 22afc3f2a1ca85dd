// Every side table through every event. It is here because a move needs the cluster's library.

#include "protocol/storage/side_tables.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "crdt/stub.h"
#include "memory/replicated/swarm_transfer.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "memory/snapshot/snapshot_file.h"
#include "protocol/messages/admin.h"
#include "tests/agent/bench_of_bounds.h"
#include "tests/coordinator/write_bench.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::cluster {
namespace {

BOOST_AUTO_TEST_SUITE(side_tables_test)

using namespace std::string_literals;

constexpr std::int64_t kBenchWallMillis = 1'000'000;
constexpr const char* kMessage = "~mailbox/a/m";

std::string wall_time() {
  ByteWriter out;
  out.signed_number(kBenchWallMillis);
  return out.take();
}

// A write that was committed at revision 1, and has put "value" to "secret".
std::string stored_write() {
  const std::string word(8, '\x01');
  const std::string packed = "\x01" + word + "\x01\x00\x00\x01\x00\x06secret\x01\x05value"s;
  return word + "\x01" + word + "\x01\x00"s + std::string(10, '\0') +
         static_cast<char>(packed.size()) + packed;
}

// A valid row as a released version stores it. The tables that hold values have one of "secret".
std::pair<std::string, std::string> sample_of(AuxTable table) {
  const std::string word(8, '\0');
  const std::string hash(16, 'h');
  switch (table) {
    case AuxTable::kMembers:
      return {"away", "\x01\x00\x00"s};
    case AuxTable::kReadRules:
      return {"periods", "\x00\x00"s};
    case AuxTable::kDeliveries:
      return {kMessage, "\x02" + word + "\x01"};
    case AuxTable::kUploads:
      return {"\x06secret\x00"s + word,
              "\xfe\xff\xff\x7f" + to_register(Stub{.size = kValueChunkBytes, .id = 1}).bytes};
    case AuxTable::kSpentOffers:
      return {"00000000", "\x03" + word + "\x01k\x01" + word + "\x01z" + word + "\x00\x00"s};
    case AuxTable::kEarlyDecisions:
      return {hash, word + "\x01" + word + word + "\x01\x01k\x01" + hash + "\x00\x01\x01z"s};
    case AuxTable::kLastOffers:
      return {hash, word + word + word + "\x01\x00"s};
    case AuxTable::kRoundReports:
      return {"\x01z" + word + word, "\xff\x7f" + word + "\x00"s};
    case AuxTable::kPresenceMarkers:
    case AuxTable::kBlockedEntities:
    case AuxTable::kLaterPrivacy:
    case AuxTable::kEphemeralWriters:
      return {hash, wall_time() + "\x01"};
    case AuxTable::kTrailGaps:
      return {"field", "\x7f" + std::string(256, '\x01')};
    case AuxTable::kTaskStarts:
      return {"60000/g", wall_time() + "\x00\x01"s};
    case AuxTable::kMigratedRecords:
      return {"~mailbox/a", "\x01\x00"s};
    case AuxTable::kLaterPurges:
      return {"purged", "1"};
    case AuxTable::kSchedules:
      return {"nightly", std::string(8, '\0')};
    case AuxTable::kReports:
      return {"k", "\x01\x00\x00"s + word + "\x00"s + word + word};
    case AuxTable::kRefusedWork:
      return {"1", "\x01" + word + "\x01\x01\x00\x00\x00\x01k\x00\x00\x00"s};
    case AuxTable::kResendable:
    case AuxTable::kAcknowledged:
      return {"1", stored_write()};
    case AuxTable::kRestores:
      return {"latest", "\x02" + word + "\x01\x01\x02\x03"};
    case AuxTable::kResendGuard:
      return {std::string(32, 'a'), "2"};
    case AuxTable::kRemoteOutboxes:
      return {hash,
              "\x03"
              "ada" +
                  wall_time() + "\x01\x02\x00\x00"s};
    case AuxTable::kReceivedVersions:
      return {"k", word + "\x01\x00"s};
    case AuxTable::kSignatures:
      return {"prefixes", "\x01\x01k"};
    case AuxTable::kClockOffset:
      return {"offset", "\x00\x00"s + word};
    case AuxTable::kChangeBacklog:
      return {"kplan", "1"};
    case AuxTable::kCachedValues:
      return {hash + "secret", "value"};
  }
  return {};
}

AuxRow row_of(const SideTable& table) {
  auto [key, value] = sample_of(table.id);
  return {SwarmId(table.has(SideTable::kOfAgent) ? "" : "s"), table.id, key, value};
}

CoordinatorState coordinator_with(std::vector<AuxRow> rows) {
  CoordinatorState state;
  state.store.epoch = Epoch(7);
  state.swarms = {test::swarm_row("s", 3)};
  const Register paused{ContentType::kJson, R"({"state":"paused"})"};
  state.records = {test::record_row("s", "secret", test::text_record("x", 1)),
                   test::record_row("s", kMessage, test::text_record("x", 2)),
                   test::record_row("s", "~task/schedule/nightly", test::record_of(paused, 3))};
  state.aux = std::move(rows);
  return state;
}

// Follows one stored row through the batches of a core.
struct StoredRow {
  void apply(const Batch& batch) {
    for (const Row& next : batch.rows)
      if (const auto* aux = std::get_if<AuxRow>(&next);
          aux != nullptr && aux->table == row.table && aux->key == row.key)
        row.value = aux->value;
  }
  [[nodiscard]] bool exists() const { return !row.value.empty(); }

  AuxRow row;
};

struct CoordinatorRun : WriteBench {
  explicit CoordinatorRun(const AuxRow& row)
      : WriteBench(defaults(), coordinator_with({row})), stored{row} {
    stored.apply(last.persist);
    run({Key("other"), {}, PutOp{ContentType::kText, "x"}, {}});
  }
  void run(Entry entry) {
    if (sessions.empty()) connect("~client-1", Role::kClient);
    stored.apply(last.persist);
    const Outcome outcome = write("~client-1", std::move(entry));
    BOOST_REQUIRE_MESSAGE(outcome.code == Code::kCommitted, outcome.text);
    stored.apply(last.persist);
  }

  StoredRow stored;
};

struct AgentRun : BoundsBench {
  explicit AgentRun(const AuxRow& row) : BoundsBench(state_with(row)), stored{row} {
    run(Tick{});
    run(Received{PeerId(), make_message(welcome_to(1, 1))});
    run(Received{PeerId(), make_message(Attached{SessionId(1), Revision(1), {}})});
  }
  static AgentState state_with(const AuxRow& row) {
    AgentState state;
    state.cursor = {kEpoch, Revision(1)};
    state.aux = {row};
    state.identity.swarm = SwarmId("s");
    state.identity.agent = AgentId("a");
    state.replica = {{Key("secret"), test::text_record("x", 1)}};
    return state;
  }
  void run(Event event) {
    feed(std::move(event));
    stored.apply(last.persist);
  }
  void run(StateUpdate next) { run(BroadcastReceived{make_message(std::move(next))}); }

  StoredRow stored;
};

bool is_used_up_by_a_start(const SideTable& table) {
  return table.id == AuxTable::kMigratedRecords || table.id == AuxTable::kLaterPurges ||
         table.id == AuxTable::kLaterPrivacy;
}

void for_each_table(const auto& check) {
  for (const SideTable& table : kSideTables) {
    BOOST_TEST_CONTEXT("table " << std::to_underlying(table.id)) {
      check(table, row_of(table));
    }
  }
}

void for_each_coordinator_table(const auto& check) {
  for_each_table([&](const SideTable& table, const AuxRow& row) {
    if (!table.has(SideTable::kOfAgent)) check(table, row);
  });
}

// Returns the row after a start, and how many rows were counted as unreadable.
std::pair<StoredRow, std::uint64_t> start_with(const SideTable& table, const AuxRow& row) {
  const auto result = [&](const auto& run) {
    const auto count = run.core.counters().find(table.unreadable);
    return std::pair(run.stored, count == run.core.counters().end() ? 0 : count->second);
  };
  return table.has(SideTable::kOfAgent) ? result(AgentRun(row)) : result(CoordinatorRun(row));
}

BOOST_AUTO_TEST_CASE(a_restart_keeps_every_row_that_it_does_not_use_up) {
  for_each_table([](const SideTable& table, const AuxRow& row) {
    const auto [stored, unreadable] = start_with(table, row);
    BOOST_TEST(stored.exists() != is_used_up_by_a_start(table));
    BOOST_TEST(unreadable == 0U);
  });
}

BOOST_AUTO_TEST_CASE(an_unreadable_row_is_counted_and_kept) {
  for_each_table([](const SideTable& table, AuxRow row) {
    const auto check = [&](std::uint64_t counted) {
      const auto [stored, unreadable] = start_with(table, row);
      BOOST_TEST(stored.exists() == (table.id != AuxTable::kSpentOffers));  // an empty log ends
      BOOST_TEST(unreadable == counted);
    };
    row.value = "\xff";
    check(table.id != AuxTable::kCachedValues ? 1 : 0);  // any bytes are a valid cached value
    row.key = "\xff";
    check(1);
  });
}

BOOST_AUTO_TEST_CASE(a_clear_erases_the_tables_that_say_so) {
  for_each_table([](const SideTable& table, const AuxRow& row) {
    const auto exists = [&] {
      if (table.has(SideTable::kOfAgent)) {
        AgentRun agent(row);
        StateUpdate clear = BoundsBench::update(1, 2, {});
        clear.cleared = true;
        agent.run(std::move(clear));
        return agent.stored.exists();
      }
      CoordinatorRun coordinator(row);
      coordinator.run({Key(), {}, ClearOp{}, {}});
      return coordinator.stored.exists();
    };
    BOOST_TEST(exists() !=
               (table.has(SideTable::kErasedByClear) || table.has(SideTable::kPrunedByClear)));
  });
}

BOOST_AUTO_TEST_CASE(a_purge_erases_the_rows_that_hold_the_value) {
  for_each_table([](const SideTable& table, const AuxRow& row) {
    const auto exists = [&] {
      if (table.has(SideTable::kOfAgent)) {
        AgentRun agent(row);
        const auto purged = std::make_shared<Record>(*test::tombstone(2));
        purged->metadata = {{kPurged, "true"}};
        agent.run(BoundsBench::update(1, 2, {{Key("secret"), purged}}));
        // A kept write stays as a row without its value.
        return table.has(SideTable::kHoldsValues) ? agent.stored.row.value.contains("value")
                                                  : agent.stored.exists();
      }
      CoordinatorRun coordinator(row);
      coordinator.run({Key("secret"), {}, DeleteOp{true}, {}});
      return coordinator.stored.exists();
    };
    BOOST_TEST(exists() != (table.has(SideTable::kHoldsValues) || is_used_up_by_a_start(table)));
  });
}

BOOST_AUTO_TEST_CASE(deleting_the_swarm_erases_every_table) {
  for_each_coordinator_table([](const SideTable& /*table*/, const AuxRow& row) {
    CoordinatorRun coordinator(row);
    const SessionId session = coordinator.sessions.at("~client-1").session;
    coordinator.receive("~client-1", DeleteSwarmRequest{session, RequestId(1), true});
    coordinator.close();
    coordinator.stored.apply(coordinator.last.persist);
    BOOST_TEST(!coordinator.stored.exists());
  });
}

BOOST_AUTO_TEST_CASE(a_change_waits_while_the_disk_is_full_and_is_not_lost) {
  for_each_table([](const SideTable& table, const AuxRow& row) {
    SideTables tables(row.swarm, {});
    tables.put(row.table, row.key, row.value);
    const auto stores = [&](std::vector<Row> rows, SideTables::Disk disk) {
      tables.store(rows, disk);
      return !rows.empty() && std::holds_alternative<AuxRow>(rows.back());
    };
    const Row synced = test::swarm_row("s", 1);
    using enum SideTable::Write;
    BOOST_TEST(stores({synced}, {false, false}) == (table.write == kSynced));
    BOOST_TEST(stores({}, {false, true}) == (table.write == kUnsynced));
    BOOST_TEST(stores({synced}, {false, true}) == (table.write == kDeferred));
  });
}

// A shard that holds one row.
struct Shard {
  explicit Shard(const std::optional<AuxRow>& row) {
    Batch batch{{StoreRow{Epoch(7), {}}}, true};
    if (row) batch.rows.insert(batch.rows.end(), {test::swarm_row("s", 1), *row});
    BOOST_REQUIRE(store()->commit(batch) == CommitResult::kDone);
  }
  static Status accept(std::int64_t /*seq*/, std::string_view /*body*/) { return {}; }
  [[nodiscard]] std::unique_ptr<RocksdbStore> store() const {
    return copy->open_store(1, 0, {}, accept).value();
  }
  [[nodiscard]] std::vector<AuxRow> rows() const { return store()->load_coordinator().value().aux; }
  // The rows of a store that is restored from a snapshot.
  [[nodiscard]] Result<std::vector<AuxRow>> restored() const {
    std::string bytes;
    const auto made = copy->snapshot({.program = "test"}, [&](std::string_view part) -> Status {
      bytes += part;
      return {};
    });
    if (!made) return std::unexpected(made.error());
    const test::Scratch target;
    test::write_file(target.root() + "/snapshot", bytes);
    BOOST_REQUIRE(restore_snapshot({target.root() + "/snapshot", target.store(), Epoch(8)}));
    return test::open_store(test::options_for(target.store()))->load_coordinator().value().aux;
  }

  test::Scratch scratch;
  std::unique_ptr<ShardCopy> copy =
      ShardCopy::open(scratch.store(), {"c", 0, nullptr}, nullptr).value();
};

BOOST_AUTO_TEST_CASE(a_snapshot_holds_every_row) {
  for_each_coordinator_table([](const SideTable& /*table*/, const AuxRow& row) {
    BOOST_TEST((Shard(row).restored().value() == std::vector{row}));
  });
}

BOOST_AUTO_TEST_CASE(a_move_takes_every_row_along) {
  for_each_coordinator_table([](const SideTable& /*table*/, const AuxRow& row) {
    const Shard source(row);
    const Shard target(std::nullopt);
    SwarmTransfer transfer(row.swarm, std::bind_front(&ShardCopy::read_rows, source.copy.get()),
                           *target.copy, 1);
    BOOST_REQUIRE(transfer.begin(Shard::accept).value());
    BOOST_REQUIRE(transfer.copy_rows(Shard::accept));
    const SwarmTransfer::Handover handover = transfer.prepare_handover().value();
    BOOST_REQUIRE(target.copy->append(1, handover.arrival.changes(), Shard::accept));
    BOOST_REQUIRE(source.copy->append(1, handover.departure.changes(), Shard::accept));
    BOOST_TEST((target.rows() == std::vector{row}));
    BOOST_TEST(source.rows().empty());
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::cluster
