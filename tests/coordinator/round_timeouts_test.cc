#include <boost/test/unit_test.hpp>

#include "protocol/rounds/round_time.h"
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

BOOST_AUTO_TEST_CASE(a_later_round_does_not_overtake_a_waiting_one_on_its_keys) {
  RoundBench bench({"a"});
  const RoundId heat = bench.ask("a", 1, {"heat"});
  const RoundId load = bench.ask("a", 2, {"load"});
  BOOST_TEST(!bench.ask("a", 3, {"heat", "load"}, 1'000, Priority::kCritical));
  bench.answer("a", heat);
  BOOST_TEST(!bench.ask("a", 4, {"heat"}));
  BOOST_TEST(!!bench.ask("a", 5, {"other"}));
  bench.answer("a", load);
  const auto requests = bench.broadcasts<StateRequest>();
  BOOST_REQUIRE(requests.size() == 1U);
  BOOST_TEST(requests.front()->keys.size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_wait_for_offers_does_not_hold_up_other_keys_through_a_queued_round) {
  RoundBench bench({"a"});
  SyncRequest waits = bench.request("a", 1, {"heat"});
  waits.min_offers = 1;
  bench.receive("a", waits);
  bench.close();
  bench.answer("a", bench.asked());
  BOOST_TEST(!bench.ask("a", 2, {"heat", "load"}));
  BOOST_TEST(!!bench.ask("a", 3, {"load"}));
}

BOOST_AUTO_TEST_CASE(a_caller_waits_for_as_long_as_a_policy_can_make_its_round_last) {
  CoordinatorOptions options = RoundBench::defaults();
  Policy policy;
  policy.prefix = "slow/";
  policy.timeout_millis = 300'000;
  BOOST_REQUIRE(options.policies.add(policy));
  RoundBench bench({"a"}, std::move(options));
  const std::int64_t announced = bench.welcomes.at("a").longest_round_millis;
  BOOST_TEST(announced == 300'000);
  BOOST_TEST(report_wait_millis(0, announced) == 315'000);
  BOOST_TEST(report_wait_millis(1'000, announced) == 16'000);
}

}  // namespace waggle
