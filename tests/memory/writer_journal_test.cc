#include <boost/test/unit_test.hpp>

#include "tests/memory/journaled_rows.h"
#include "tests/memory/rows.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(writer_journal)

BOOST_AUTO_TEST_CASE(a_group_costs_one_key_and_a_confirmed_outcome_none) {
  JournaledRows store(std::size_t{1} << 20);
  for (std::uint64_t seq = 2; seq < 20; ++seq) {
    std::vector<Row> rows;
    for (int writer = 0; writer < 50; ++writer) {
      const std::string agent = std::to_string(writer);
      rows.emplace_back(OutcomeRow{SwarmId("s"), AgentId(agent), Incarnation(1), Seq(seq - 1), {}});
      rows.emplace_back(outcome_row("s", agent, 1, seq));
      rows.emplace_back(writer_row("s", agent, 1, seq));
    }
    BOOST_TEST(store.commit(rows) == 1U);
  }
  store.restart();
  BOOST_TEST(store.commit({CompactRow{SwarmId("s")}}) == 101U);
  BOOST_TEST(store.families[kWritersFamily].size() == 50U);
}

BOOST_AUTO_TEST_CASE(random_rows_are_recovered_across_checkpoints_and_restarts) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Prng random(seed);
    JournaledRows store(random.below(3'000));
    RowTable expected;
    for (int step = 0; step < 200; ++step) {
      Batch batch;
      while (random.chance(2, 3)) {
        const std::string swarm(1 + random.below(2), 's');
        const std::string agent(1 + random.below(2), 'a');
        WriterRow writer = writer_row(swarm, agent, 1, random.below(100));
        writer.gone = random.chance(1, 6);
        OutcomeRow outcome = outcome_row(swarm, agent, 1, 1 + random.below(4));
        outcome.outcomes.front().changed = random.chance(1, 2);
        if (random.chance(1, 2)) outcome.outcomes.clear();
        batch.rows.push_back(random.chance(1, 3) ? Row(writer) : Row(outcome));
      }
      store.commit(batch.rows);
      expected.apply(batch);
      if (random.chance(1, 8))
        BOOST_REQUIRE_MESSAGE(store.recovers(expected.load_coordinator().value()), "seed " << seed);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_purge_drops_the_entries_that_quote_a_value) {
  JournaledRows store(std::size_t{1} << 20);
  OutcomeRow refusal = outcome_row("s", "a", 1, 1);
  refusal.outcomes.front().text = "secret";
  store.commit({refusal});
  refusal.outcomes.clear();
  store.commit({refusal});
  RecordRow purge = record_row("s", "k", text_record("", 1));
  purge.purge = true;
  store.commit({purge});
  BOOST_TEST((store.families[kWritersFamily].empty() && store.families[kOutcomesFamily].empty()));
}

BOOST_AUTO_TEST_CASE(a_truncated_entry_is_corrupt) {
  JournaledRows store(std::size_t{1} << 20);
  store.commit({writer_row("s", "a", 1, 1)});
  auto [key, entry] = *store.families[kWritersFamily].begin();
  entry.pop_back();
  BOOST_TEST(WriterJournal().restore(kWritersFamily, key, entry).error().code == Code::kCorrupt);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
