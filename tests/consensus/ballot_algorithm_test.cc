#include "consensus/ballot_algorithm.h"

#include <algorithm>
#include <set>
#include <string>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

// Each group has a voice: approved when somebody of each is for it.
BallotState one_of_each(const Electorate& electorate, const Votes& votes, bool complete) {
  std::set<std::string> all;
  std::set<std::string> in_favour;
  for (const auto& [agent, voter] : electorate) {
    all.insert(voter.group);
    if (const auto vote = votes.find(agent); vote != votes.end() && vote->second == Stance::kFor)
      in_favour.insert(voter.group);
  }
  if (!all.empty() && in_favour == all) return BallotState::kApproved;
  return complete ? BallotState::kRejected : BallotState::kOpen;
}

std::string refused(const BallotAlgorithm& algorithm) {
  const Status checked = check_algorithm("x", algorithm);
  return checked ? "" : checked.error().text;
}

BOOST_AUTO_TEST_SUITE(ballot_algorithm_test)

BOOST_AUTO_TEST_CASE(a_rule_as_code_decides_by_the_votes_of_its_electorate) {
  const BallotAlgorithm rule{one_of_each};
  BOOST_REQUIRE(refused(rule).empty());
  const AgentId ada("ada");
  const AgentId bob("bob");
  const AgentId eve("eve");
  const Electorate voters = {{ada, {1, "hive"}}, {bob, {1, "hive"}}, {eve, {1, "field"}}};
  BOOST_TEST((decide(rule, voters, {{ada, Stance::kFor}, {bob, Stance::kFor}}, false) ==
              BallotState::kOpen));
  BOOST_TEST((decide(rule, voters, {{ada, Stance::kFor}, {eve, Stance::kFor}}, false) ==
              BallotState::kApproved));
  BOOST_TEST((decide(rule, voters, {{ada, Stance::kFor}}, true) == BallotState::kRejected));
}

BOOST_AUTO_TEST_CASE(what_a_rule_does_not_know_is_no_quorum_when_all_voted_and_else_a_timeout) {
  const BallotAlgorithm rule{[](auto&, auto&, bool) { return BallotState::kOpen; }};
  const AgentId ada("ada");
  BOOST_TEST((decide(rule, {{ada, {}}}, {}, false) == BallotState::kOpen));
  BOOST_TEST((decide(rule, {{ada, {}}}, {}, true) == BallotState::kTimeout));
  BOOST_TEST((decide(rule, {{ada, {}}}, {{ada, Stance::kFor}}, false) == BallotState::kNoQuorum));
}

BOOST_AUTO_TEST_CASE(a_rule_that_breaks_its_duties_is_refused_with_the_votes_that_showed_it) {
  BOOST_TEST(refused({}).find("no function") != std::string::npos);
  // The first vote decides, whatever the others would say.
  const std::string early = refused({[](const Electorate&, const Votes& votes, bool complete) {
    const auto count = [&](Stance stance) {
      return std::ranges::count(votes, stance, &Votes::value_type::second);
    };
    if (count(Stance::kFor) > count(Stance::kAgainst)) return BallotState::kApproved;
    return complete ? BallotState::kRejected : BallotState::kOpen;
  }});
  BOOST_TEST(early.find("a further vote (against) changes the result") != std::string::npos, early);
  BOOST_TEST(early.find("missing, for") != std::string::npos, early);
  int asked = 0;
  const std::string moody = refused({[&asked](const Electorate&, const Votes&, bool) {
    return ++asked % 2 == 0 ? BallotState::kRejected : BallotState::kOpen;
  }});
  BOOST_TEST(moody.find("different results") != std::string::npos, moody);
  const std::string wrong =
      refused({[](const Electorate&, const Votes&, bool) { return BallotState::kCancelled; }});
  BOOST_TEST(wrong.find("got cancelled") != std::string::npos, wrong);
}

BOOST_AUTO_TEST_CASE(the_usual_weights_are_those_of_experts_and_managers) {
  BOOST_TEST(usual_weight("primary-expert") == 3'000u);
  BOOST_TEST(usual_weight("expert") == 2'000u);
  BOOST_TEST(usual_weight("manager") == 1'500u);
  BOOST_TEST(usual_weight("scout") == 1'000u);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
