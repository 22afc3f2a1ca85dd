#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "coordinator/state/writers.h"
#include "protocol/messages/queries.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle {

BOOST_AUTO_TEST_CASE(a_purge_is_pending_before_the_store_has_reported_it) {
  CoreBench bench;
  const Welcome welcome = bench.join("a");
  const auto measure = [&](std::uint64_t purges) {
    bench.feed(Measured{{{"store_purge_pending", 0}, {"store_purges", purges}}});
  };
  const auto pending = [&] {
    bench.receive("a", Query{welcome.session, RequestId(1), StatusQuery{}});
    bench.close();
    const std::vector<NamedCount>& counters = bench.to<QueryResult>("a")->counters;
    return std::ranges::find(counters, "store_purge_pending", &NamedCount::name)->count;
  };
  measure(0);
  BOOST_TEST(pending() == 0U);
  Mutation purge = CoreBench::put(1, "password", "", welcome);
  purge.entries.front().op = DeleteOp{true};
  bench.submit("a", welcome, {purge});
  BOOST_TEST(pending() == 1U);
  measure(0);
  BOOST_TEST(pending() == 1U);
  measure(1);
  BOOST_TEST(pending() == 0U);
}

BOOST_AUTO_TEST_CASE(a_purge_rewrites_the_stored_replies_that_may_hold_the_value) {
  Writers writers(SwarmId("s"));
  const AgentId agent("a");
  const Incarnation incarnation(7);
  std::vector<Row> rows;
  std::uint64_t seq = 0;
  const auto store_refusals = [&](const std::vector<std::string>& keys) {
    for (const std::string& key : keys) {
      Outcome outcome;
      outcome.code = Code::kConflict;
      outcome.key = Key(key);
      outcome.text = "value of " + key;
      writers.consume(agent, incarnation, Seq(++seq), outcome, {}, 0);
    }
    (void)writers.take_advanced(rows);
  };
  store_refusals({"secret", "plan"});
  store_refusals({"plan"});
  store_refusals({"plan", "secret"});
  writers.confirm(agent, {{incarnation, Seq(1)}}, rows);

  rows.clear();
  writers.erase_values(Key("secret"), rows);
  std::string written;
  for (const Row& row : rows) {
    written += std::to_string(std::get<OutcomeRow>(row).seq.value()) + ":";
    for (const Outcome& outcome : std::get<OutcomeRow>(row).outcomes) written += outcome.text + ";";
  }
  BOOST_TEST(written ==
             "1:2:value of plan;4:value of plan;the details were erased when the key was purged;");
}

}  // namespace waggle
