// A coordinator that encodes its own log rows, on a real store, against one that hands records to a
// RowTable. Both get the same writes.

#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "memory/database/rocksdb_doctor.h"
#include "protocol/writes/packed_mutations.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test::logged_commits {
namespace {

Op random_op(Prng& random, std::uint64_t key) {
  const std::string name = "name-" + std::to_string(random.below(60));
  if (random.chance(1, 150)) return DeleteOp{.purge = random.chance(1, 2)};
  switch (key % 5) {
    case 0:
      return PutOp{ContentType::kBytes,
                   testing::noise(random.chance(1, 9) ? 9'000 : 20, random.next())};
    case 1:
      return IncrOp{random.between(-3, 3)};
    case 2:
      return random.chance(3, 4) ? Op(SetAddOp{{name}}) : Op(SetRemoveOp{{name}});
    case 3:
      return random.chance(5, 6) ? field_op({name}, PutOp{ContentType::kText, name + "!"})
                                 : field_op({name}, DeleteOp{});
    default:
      return field_op({name, "inner"}, IncrOp{1});
  }
}

struct Twin {
  explicit Twin(bool has_log) : bench(options(has_log)) {}
  static CoordinatorOptions options(bool has_log) {
    CoordinatorOptions options = CoreBench::defaults();
    options.has_log = has_log;
    return options;
  }
  // Returns the batch of the group.
  Batch submit(std::vector<Mutation> mutations, std::uint64_t confirmed, bool packed) {
    Submit submit{welcome.session, welcome.epoch, {{Incarnation(77), Seq(confirmed)}}, {}};
    if (packed)
      submit.packed = pack_mutations(mutations);
    else
      submit.mutations = std::move(mutations);
    bench.receive("a", std::move(submit));
    bench.close();
    return bench.last.persist;
  }

  CoreBench bench;
  Welcome welcome = bench.join("a");
};

// The rows of outcomes are cut differently, so each outcome gets its own.
CoordinatorState with_single_outcomes(CoordinatorState state) {
  for (const OutcomeRow& row : std::exchange(state.outcomes, {})) {
    for (std::size_t i = 0; i < row.outcomes.size(); ++i)
      state.outcomes.push_back(
          {row.swarm, row.agent, row.incarnation, Seq(row.seq.value() + i), {row.outcomes[i]}});
  }
  return state;
}

}  // namespace

BOOST_AUTO_TEST_CASE(log_rows_and_packed_writes_store_what_records_and_plain_writes_do) {
  const Scratch scratch;
  RocksdbOptions options = options_for(scratch.store());
  options.sync = false;
  options.history.bytes = 200'000;
  std::unique_ptr<RocksdbStore> store = open_store(options);
  RowTable table;
  Twin logged(true);
  Twin plain(false);
  const Batch start = synced({StoreRow{plain.welcome.epoch, {}}});
  table.apply(start);
  BOOST_REQUIRE(store->commit(start) == CommitResult::kDone);

  Prng random(40);
  std::uint64_t seq = 0;
  std::size_t log_rows = 0;
  for (int group = 1; group <= 150; ++group) {
    const std::uint64_t confirmed = seq;
    const std::uint64_t head = plain.bench.core.swarm(SwarmId("s"))->head().value();
    std::vector<Mutation> mutations;
    for (std::uint64_t left = 1 + random.below(60); left > 0; --left) {
      const std::uint64_t key = random.below(10);
      Mutation mutation = CoreBench::put(++seq, "k" + std::to_string(key), "", plain.welcome, head);
      mutation.context.own_through = {{Incarnation(77), Seq(seq - 1)}};
      mutation.entries[0].op = random_op(random, key);
      if (random.chance(1, 80)) mutation.entries[0].metadata = {{"why", "a test"}};
      if (random.chance(1, 40)) mutation.entries[0].expect = ExpectVersion{Revision(1)};
      mutations.push_back(std::move(mutation));
    }
    table.apply(plain.submit(mutations, confirmed, false));
    BOOST_REQUIRE_MESSAGE(
        store->commit(logged.submit(mutations, confirmed, true)) == CommitResult::kDone,
        store->failure());
    log_rows += logged.bench.rows<LogRow>().size();
    if (group % 15 != 0) continue;
    store.reset();
    store = open_store(options);
    BOOST_REQUIRE_EQUAL(
        difference(lines_of(with_single_outcomes(store->load_coordinator().value())),
                   lines_of(with_single_outcomes(table.load_coordinator().value()))),
        "");
  }
  BOOST_TEST(log_rows > 150U);
  BOOST_TEST(plain.bench.core.swarm(SwarmId("s"))->head().value() > seq / 2);
  store.reset();
  BOOST_TEST(examine_store(scratch.store(), nullptr, 0).value().findings.empty());
}

}  // namespace waggle::test::logged_commits
