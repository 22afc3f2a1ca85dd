// An agent and its instances have one vote in a round, whichever of them answers first.

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/bench_of_rounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(instance_votes)

struct InstanceAnswer {
  AnswerKind rest = AnswerKind::kAbsent;
  std::vector<Answer> named = {};
};
using InstanceAnswers = std::map<std::string, InstanceAnswer>;

InstanceAnswer offering_for(const char* key, const char* value) {
  return {AnswerKind::kAbsent, {RoundBench::offers(key, value, 1)}};
}

// Runs a round over "q/1" and "q/2" in every order of the answers. Members without one are silent.
void expect_in_every_order(const InstanceAnswers& answers, const std::string& first,
                           const std::string& second = "(absent)") {
  std::vector<std::string> order;
  for (const auto& [member, answer] : answers) order.push_back(member);
  for (bool more = true; more; more = std::ranges::next_permutation(order).found) {
    RoundBench bench({"a", "a~2", "a~3", "b"}, RoundBench::with_quorum());
    const RoundId round = bench.ask("b", 1, {"q/1", "q/2"});
    std::string sequence;
    for (const std::string& member : order) {
      const InstanceAnswer& answer = answers.at(member);
      bench.receive(member, StateResponse{bench.session(member), round, answer.rest, answer.named});
      bench.close();
      sequence += member + " ";
    }
    bench.wait(1'000);
    BOOST_TEST(bench.value("q/1") == first, sequence << "gave q/1 = " << bench.value("q/1"));
    BOOST_TEST(bench.value("q/2") == second, sequence << "gave q/2 = " << bench.value("q/2"));
  }
}

InstanceAnswer offering_both(const char* value) {
  return {AnswerKind::kAbsent,
          {RoundBench::offers("q/1", value, 1), RoundBench::offers("q/2", value, 1)}};
}

BOOST_AUTO_TEST_CASE(a_round_waits_for_the_instance_that_has_the_offer) {
  expect_in_every_order(
      {{"a", {}}, {"a~2", {}}, {"a~3", offering_both("x")}, {"b", offering_both("x")}}, "x", "x");
}

BOOST_AUTO_TEST_CASE(different_instances_cast_the_vote_for_different_keys) {
  expect_in_every_order({{"a", offering_for("q/1", "x")},
                         {"a~2", {}},
                         {"a~3", offering_for("q/2", "x")},
                         {"b", offering_both("x")}},
                        "x", "x");
}

BOOST_AUTO_TEST_CASE(the_lowest_id_votes_when_instances_disagree) {
  for (const std::string value : {"x", "y"})
    expect_in_every_order({{"a", {}},
                           {"a~2", offering_both("x")},
                           {"a~3", offering_both("y")},
                           {"b", offering_both(value.c_str())}},
                          value == "x" ? "x" : "(absent)", value == "x" ? "x" : "(absent)");
}

BOOST_AUTO_TEST_CASE(instances_cannot_outvote_another_agent) {
  expect_in_every_order({{"a", offering_both("x")},
                         {"a~2", offering_both("x")},
                         {"a~3", offering_both("x")},
                         {"b", {}}},
                        "(absent)");
}

BOOST_AUTO_TEST_CASE(a_silent_instance_does_not_cost_its_agent_the_vote) {
  expect_in_every_order({{"a~3", offering_both("x")}, {"b", offering_both("x")}}, "x", "x");
}

BOOST_AUTO_TEST_CASE(a_round_does_not_wait_for_an_instance_that_cannot_get_the_vote) {
  RoundBench bench({"a", "a~2", "b"}, RoundBench::with_quorum());
  const RoundId round = bench.ask("b", 1, {"q/1"});
  bench.answer("a", round, {RoundBench::offers("q/1", "x", 1)});
  bench.answer("b", round, {RoundBench::offers("q/1", "x", 1)});
  BOOST_TEST(bench.value("q/1") == "x");
}

BOOST_AUTO_TEST_CASE(an_instance_confirms_the_current_value_for_one_that_is_behind) {
  RoundBench bench({"a", "a~2", "b", "c"}, RoundBench::with_quorum(Strategy::kLww));
  bench.write("b", 1, "q/1", "old", 1);
  const RoundId round = bench.ask("b", 1, {"q/1"});
  bench.answer("a", round, {Answer{Key("q/1"), AnswerKind::kBehind, {}}});
  bench.answer("c", round, {RoundBench::offers("q/1", "new", 9)});
  bench.answer("a~2", round);
  bench.answer("b", round);
  BOOST_REQUIRE(bench.report("b") != nullptr);
  BOOST_TEST(bench.value("q/1") == "old");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
