// The operation log against an oracle that keeps every version.

#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "crdt/rules/merge_type.h"
#include "memory/database/rocksdb_doctor.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/log/rocksdb_log.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"
#include "protocol/messages/queries.h"
#include "protocol/values/counter_shares.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test::operation_log_test {
namespace {

// Produces rows as a coordinator does, and commits them to a store and to a RowTable.
struct LoggedSwarm {
  const SwarmId swarm{"bees"};
  Scratch scratch;
  RocksdbOptions options = options_for(scratch.store());
  std::unique_ptr<RocksdbStore> store = open_store(options);
  RowTable table;
  std::vector<Row> rows{StoreRow{Epoch(7), {}}};
  std::uint64_t head = 0;
  std::map<Key, RecordPtr> current;
  std::map<std::pair<Revision, Key>, RecordPtr> versions;

  void write(const Key& key, const RecordPtr& record, bool purge = false) {
    rows.emplace_back(RecordRow{swarm, key, record, current[key], {}, {}, purge});
    current[key] = record;
    if (purge) std::erase_if(versions, [&](const auto& item) { return item.first.second == key; });
    versions.insert_or_assign({record->version, key}, record);
  }

  void apply(const Key& key, const Op& op) {
    const RecordPtr before = current[key];
    const Author author{AgentId("drone"), Incarnation(9), Seq(head + 1),
                        Hlc{head + 1},    Revision(head), {}};
    const Dot dot{Revision(++head), 0, author.writer()};
    const Verdict verdict =
        merge_op(op, before && before->live() ? &*before->value : nullptr, {author, dot, {}});
    Record record = *record_of(verdict.value.value(), head);
    if (head % 3 != 0) record.metadata.clear();
    if (before) record.merge_state = before->merge_state;
    write(key, std::make_shared<const Record>(std::move(record)));
  }

  void set_field(const Key& key, std::uint64_t field) {
    apply(key,
          field_op({std::to_string(field)}, PutOp{ContentType::kBytes, testing::noise(32, head)}));
  }

  void amend(const Key& key) {
    auto record = std::make_shared<Record>(*current[key]);
    if (++record->receipts % 2 == 1) record->merge_state = share_state({{}, {}, {{"a", head}}});
    if (record->receipts % 5 == 0) {
      MergeState state = record->merge_state ? *record->merge_state : MergeState{};
      state.shares[{kRootPath, AgentId(head % 2 == 0 ? "a" : "b")}] = {
          record->receipts, static_cast<RunId>(head % 3)};
      record->merge_state = share_state(std::move(state));
    }
    write(key, record);
  }

  void change_at_random(Prng& random) {
    const std::uint64_t number = random.below(18);
    const Key key("k" + std::to_string(number));
    const RecordPtr before = current[key];
    if (random.chance(1, 25)) {
      write(key, tombstone(++head), random.chance(1, 5));
    } else if (before && !before->live() && random.chance(1, 2)) {
      rows.emplace_back(ForgetRow{swarm, key, before->version});
      current[key] = nullptr;
    } else if (before && random.chance(1, 6)) {
      amend(key);
    } else if (number % 3 == 0) {
      set_field(key, random.below(40));
    } else if (number % 3 == 1) {
      apply(key, EditOp{{SequenceEdit{0, 0, {std::string(90, 'x') + std::to_string(head)}}}});
    } else {
      apply(key, PutOp{ContentType::kBytes, testing::noise(20'000, number) + std::to_string(head)});
    }
  }

  void commit() {
    SwarmRow row = swarm_row(swarm.value(), head);
    row.digest.emplace();
    for (const auto& [key, record] : current)
      if (record) *row.digest += digest_part(key, *record);
    rows.emplace_back(row);
    const Batch batch = synced(std::exchange(rows, {}));
    table.apply(batch);
    BOOST_REQUIRE_MESSAGE(store->commit(batch) == CommitResult::kDone, store->failure());
  }

  void commit_fields(std::uint64_t count) {
    for (std::uint64_t field = 0; field < count; ++field) {
      set_field(Key("map"), field);
      commit();
    }
  }

  void reopen() {
    store.reset();
    store = open_store(options);
  }

  // Closes the store and edits its rows.
  template <typename Edit>
  void with_log(const Edit& edit) {
    store.reset();
    const auto database = RocksdbDatabase::open(scratch.database(), coordinator_database(),
                                                {options.write_buffer_bytes, 256, {}},
                                                RocksdbDatabase::Recovery::kStrict)
                              .value();
    rocksdb::WriteBatch batch;
    edit(oplog::SwarmLog(*database, swarm), batch);
    BOOST_REQUIRE(database->db().Write({}, &batch).ok());
  }

  [[nodiscard]] Result<QueryResult> ask(decltype(HistoryRead::query) query) const {
    QueryResult result;
    result.at.revision = Revision(head);
    if (const Status read = store->read_history({swarm, std::move(query)}, result); !read)
      return std::unexpected(read.error());
    return result;
  }

  [[nodiscard]] std::uint64_t counter(const std::string& name) const {
    const std::vector<NamedCount> counters = store->statistics();
    return std::ranges::find(counters, name, &NamedCount::name)->count;
  }

  // Compares stored bytes, which include the merge state.
  void check_state() const {
    const auto loaded = store->load_coordinator();
    if (!loaded) BOOST_FAIL(loaded.error().text);
    BOOST_REQUIRE_EQUAL(difference(lines_of(*loaded), lines_of(table.load_coordinator().value())),
                        "");
  }

  void check_history() const {
    const LogPage page = ask(LogQuery{.from_oldest = true}).value().log;
    const auto first_kept = versions.lower_bound({page.oldest.next(), Key()});
    BOOST_REQUIRE_EQUAL(std::ssize(page.operations), std::distance(first_kept, versions.end()));
    VersionsQuery query;
    for (const LogOperation& operation : page.operations)
      for (const Revision version : {operation.parent, operation.revision})
        if (version) query.versions.push_back({operation.key, version});
    while (!query.versions.empty()) {
      const QueryResult result = ask(query).value();
      for (const Change& change : result.changes) {
        const RecordPtr expected = versions.at({query.versions.front().version, change.key});
        BOOST_REQUIRE(change.record && change.record->value == expected->value);
        if (expected->live() && type_of(*expected->value) != ValueType::kRegister)
          BOOST_REQUIRE(change.record->metadata == attach_shares(expected)->metadata);
        query.versions.erase(query.versions.begin());
      }
    }
  }

  void check_refused(const std::string& text) {
    const StoreReport report = examine_store(scratch.store(), nullptr, 0).value();
    BOOST_REQUIRE(!report.findings.empty());
    BOOST_TEST(report.findings.front().text.contains(text), report.findings.front().text);
    const auto loaded = open_store(options)->load_coordinator();
    BOOST_REQUIRE(!loaded);
    BOOST_TEST(loaded.error().code == Code::kCorrupt);
    BOOST_TEST(mentions(loaded.error(), text));
  }
};

std::vector<LogPosition> entry_positions(const oplog::SwarmLog& log) {
  std::vector<LogPosition> ends;
  BOOST_REQUIRE(log.seek({},
                         [&](const LogPosition& end, oplog::LogEntry&) {
                           ends.push_back(end);
                           return true;
                         })
                    .has_value());
  return ends;
}

}  // namespace

BOOST_FIXTURE_TEST_SUITE(operation_log, LoggedSwarm)

BOOST_AUTO_TEST_CASE(state_and_history_survive_restarts_during_checkpoints) {
  options.history.bytes = 120'000;
  reopen();
  Prng random(29);
  int interrupted = 0;
  for (int batch = 0; batch < 500; ++batch) {
    for (std::uint64_t left = 1 + random.below(4); left > 0; --left) change_at_random(random);
    commit();
    BOOST_REQUIRE_LT(counter("store_log_bytes"), 3 * options.history.bytes);
    if (counter("store_log_bytes") <= options.history.bytes || !random.chance(1, 3)) continue;
    with_log([&](const oplog::SwarmLog& log, rocksdb::WriteBatch&) {
      const oplog::LogBounds bounds = log.bounds().value().value();
      if (bounds.start.offset != bounds.expired.offset) ++interrupted;
    });
    reopen();
    check_state();
    check_history();
  }
  BOOST_TEST(interrupted >= 3);
  check_state();
  store.reset();
  BOOST_TEST(examine_store(scratch.store(), nullptr, 0).value().findings.empty());
}

BOOST_AUTO_TEST_CASE(commits_alone_delete_the_receipts_of_keys_that_left_the_history) {
  options.history.bytes = 20'000;
  reopen();
  const auto decide = [&](const std::string& name) {
    rows.emplace_back(receipt_row(swarm.value(), name, head, 0));
    Record record = *text_record("result", ++head);
    record.receipts = 1;
    write(Key(name), std::make_shared<const Record>(std::move(record)));
  };
  const auto stored = [&](const std::string& name) {
    return store->receipts({swarm, Key(name), {}, SIZE_MAX}).value().size();
  };
  for (int number = 0; number < 3'000; ++number) {
    const std::string name = std::to_string(number);
    decide(name);
    if (number % 100 != 0) {
      write(Key(name), tombstone(++head));
      rows.emplace_back(ForgetRow{swarm, Key(name), Revision(head)});
      current.erase(Key(name));
    }
    if (number % 10 == 9) commit();
  }
  BOOST_TEST(stored("") < 600U);
  for (int number = 0; number < 3'000; number += 100)
    BOOST_TEST(stored(std::to_string(number)) == 1U);
  const LogPage history = ask(LogQuery{.from_oldest = true}).value().log;
  for (const LogOperation& kept : history.operations) BOOST_TEST(stored(kept.key.value()) == 1U);
}

BOOST_AUTO_TEST_CASE(a_small_change_or_receipt_of_a_large_value_writes_few_bytes) {
  for (std::uint64_t field = 0; field < 2000; ++field) set_field(Key("map"), field);
  std::string bytes = testing::noise(1'000'000);
  apply(Key("blob"), PutOp{ContentType::kBytes, bytes});
  commit();
  const std::uint64_t before = counter("store_log_bytes");
  set_field(Key("map"), 7);
  amend(Key("map"));
  bytes[400'000] = static_cast<char>(~bytes[400'000]);
  apply(Key("blob"), PutOp{ContentType::kBytes, bytes});
  commit();
  BOOST_TEST(counter("store_log_bytes") - before < 2000U);
  reopen();
  check_state();
}

BOOST_AUTO_TEST_CASE(receipts_and_timestamps_of_an_unchanged_value_take_no_room_in_the_log) {
  commit_fields(40);
  const std::uint64_t before = counter("store_log_bytes");
  for (int round = 0; round < 3; ++round) {
    amend(Key("map"));
    commit();
  }
  BOOST_TEST(counter("store_log_bytes") == before);
  reopen();
  check_state();
  set_field(Key("map"), 7);  // keeps the amended merge state
  commit();
  reopen();
  check_state();
}

BOOST_AUTO_TEST_CASE(plain_outcomes_are_stored_short_and_exported_short) {
  LoggedSwarm logged;
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.changed = true;
  const std::vector<Outcome> outcomes(64, outcome);
  const OutcomeRow row{logged.swarm, AgentId("drone"), Incarnation(9), Seq(1), outcomes};
  BOOST_REQUIRE(logged.store->commit({{row}, true}) == CommitResult::kDone);
  logged.store.reset();
  const auto database =
      RocksdbDatabase::open(logged.options.path + "/db", coordinator_database(),
                            {1 << 20, 64, nullptr}, RocksdbDatabase::Recovery::kStrict);
  BOOST_REQUIRE(database.has_value());
  std::string bytes;
  const auto keep = [&](std::string_view, std::string_view value) {
    bytes = value;
    return Status();
  };
  BOOST_REQUIRE(scan_journaled(**database, "outcomes", keep).has_value());
  BOOST_TEST(bytes.size() == 66U);
  BOOST_TEST((decode_stored<std::vector<Outcome>>(bytes).value() == outcomes));
  BOOST_REQUIRE(oplog::scan_checkpointed(**database, "outcomes", keep, nullptr).has_value());
  BOOST_TEST(bytes.size() == 66U);
}

BOOST_AUTO_TEST_CASE(old_operations_expire_on_an_idle_store) {
  commit_fields(20);
  const std::int64_t written = versions.at({Revision(11), Key("map")})->commit_wall_millis;
  BOOST_REQUIRE(store->maintain(written + options.history.age_millis).has_value());
  const auto refused = ask(LogQuery{.since = Revision(9)});
  BOOST_REQUIRE(!refused);
  BOOST_TEST(mentions(refused.error(), "the oldest revision kept is 10"));
  check_history();
  BOOST_REQUIRE(store->maintain(written + 2 * options.history.age_millis).has_value());
  BOOST_TEST(counter("store_log_bytes") == 0U);
  reopen();
  commit_fields(2);
  check_state();
  check_history();
}

BOOST_AUTO_TEST_CASE(a_missing_entry_is_damage) {
  commit_fields(20);
  with_log([](const oplog::SwarmLog& log, rocksdb::WriteBatch& batch) {
    const LogPosition end = entry_positions(log).at(1);
    log.erase_entries(end, end, batch);
  });
  check_refused("is missing");
}

BOOST_AUTO_TEST_CASE(a_missing_last_entry_is_damage) {
  commit_fields(20);
  with_log([](const oplog::SwarmLog& log, rocksdb::WriteBatch& batch) {
    const LogPosition end = entry_positions(log).back();
    log.erase_entries(end, end, batch);
  });
  check_refused("records are missing or stale");
}

BOOST_AUTO_TEST_CASE(an_altered_entry_is_damage) {
  commit_fields(20);
  with_log([](const oplog::SwarmLog& log, rocksdb::WriteBatch& batch) {
    log.put_entry(entry_positions(log).at(5), "not an entry at all", batch);
  });
  check_refused("checksum mismatch");
}

BOOST_AUTO_TEST_CASE(a_stale_checkpoint_row_is_damage) {
  commit_fields(200);
  BOOST_REQUIRE(store->maintain(INT64_MAX / 2).has_value());
  commit_fields(1);
  with_log([&](const oplog::SwarmLog& log, rocksdb::WriteBatch& batch) {
    log.put_checkpointed(store_keys::state(swarm, Key("map")),
                         versions.at({Revision(199), Key("map")}).get(), batch);
  });
  check_refused("does not produce the value");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::operation_log_test
