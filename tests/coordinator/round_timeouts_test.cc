#include <boost/test/unit_test.hpp>

#include "tests/coordinator/bench_of_rounds.h"

namespace waggle {

BOOST_AUTO_TEST_CASE(only_a_round_that_waits_until_its_timeout_counts_as_timed_out) {
  RoundBench bench({"a", "b", "c"}, RoundBench::with_quorum());
  RoundId round = bench.ask("a", 1, {"q/site"});
  bench.answer("a", round, {RoundBench::offers("q/site", "oak", 1)});
  bench.answer("b", round, {RoundBench::offers("q/site", "oak", 2)});
  BOOST_REQUIRE(bench.report("a") != nullptr);
  BOOST_TEST(RoundBench::names(bench.report("a")->missing) == "c");
  BOOST_TEST(bench.counter("rounds_timed_out") == 0U);

  round = bench.ask("a", 2, {"plain"});
  bench.answer("a", round, {RoundBench::offers("plain", "elm", 3)});
  bench.wait(1'000);
  BOOST_TEST(bench.counter("rounds_timed_out") == 1U);
  BOOST_TEST(bench.counter("rounds_incomplete") == 2U);
}

}  // namespace waggle
