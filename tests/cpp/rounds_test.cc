#include <algorithm>
#include <future>
#include <tuple>

#include <boost/test/unit_test.hpp>
#include <waggle/agent.h>
#include <waggle/state_synchronizer.h>

namespace waggle::rounds_test {

using std::chrono::seconds;

BOOST_AUTO_TEST_CASE(a_blocked_handler_delays_no_other_agent_of_its_host) {
  const auto hive = StateSynchronizer::open({}).value();
  const auto host = std::make_shared<SwarmHost>();
  std::promise<void> release;
  const auto open = [&](const char* id, const char* total, const std::shared_future<void>& gate) {
    AgentEvents events;
    events.on_state_request = [=](const RoundRequest& request) {
      if (gate.valid()) gate.wait_for(seconds(60));
      return std::vector<StateOffer>{
          {.key = request.keys.at(0), .value = total, .crdt = ItemType::kCounter}};
    };
    auto agent =
        SwarmAgent::open({.coordinator = hive->endpoint(), .swarm = "s", .agent = id, .host = host},
                         events)
            .value();
    BOOST_REQUIRE(agent->wait_attached(seconds(30)));
    return agent;
  };
  const auto slow = open("slow", "45", release.get_future().share());
  const auto fast = open("fast", "42", {});

  const auto partial = hive->synchronize_state("s", "n", seconds(4));
  release.set_value();
  BOOST_REQUIRE(!partial);
  BOOST_TEST(partial.error().text.contains("no answer from slow"));
  BOOST_TEST(partial.error().round->missing == std::vector<std::string>{"slow"});
  BOOST_TEST(hive->get_state("s", "n")->number == 42);
  BOOST_REQUIRE(checked(hive->synchronize_state("s", "n", seconds(30))));
  BOOST_TEST(hive->get_state("s", "n")->number == 87);

  const auto refused = fast->commit(WriteGroup().put("n", "text"), seconds(30));
  BOOST_REQUIRE(!refused);
  BOOST_TEST((refused.error().code == StatusCode::kRejected));
  BOOST_TEST(refused.error().write->reason == "type_mismatch");
  BOOST_TEST((checked(unchecked(refused)).error() == refused.error()));
}

BOOST_AUTO_TEST_CASE(a_round_with_too_few_offers_has_no_quorum) {
  const auto hive = StateSynchronizer::open({}).value();
  const auto round = hive->synchronize_state(
      "s", std::vector<std::string>{"n"},
      SyncOptions{.timeout = std::chrono::milliseconds(50), .min_offers = 2});
  BOOST_REQUIRE(!round);
  BOOST_TEST((unchecked(round).value().outcome == SyncOutcome::kNoQuorum));
  BOOST_TEST(round.error().text.contains("too few offers"), round.error().text);
}

BOOST_AUTO_TEST_CASE(the_conflict_resolver_joins_by_crdt) {
  const auto resolver = ConflictResolver::make({.strategy = ResolveBy::kCrdt}).value();
  std::vector<CandidateValue> offers = {{"a", "42", ContentKind::kJson},
                                        {"b", "45", ContentKind::kJson},
                                        {"c", "40", ContentKind::kJson}};
  BOOST_TEST(resolver.resolve({}, offers, 0, 3)->winner.value() == 1U);
  for (CandidateValue& offer : offers) offer.crdt = ItemType::kCounter;
  BOOST_TEST(resolver.resolve({}, offers, 0, 3)->merged.value().number == 127);
}

BOOST_AUTO_TEST_CASE(several_offers_of_one_agent_resolve_alike_in_any_order) {
  const auto check = [](const ResolverRule& rule, std::optional<ItemType> crdt,
                        const std::string& expected) {
    std::vector<CandidateValue> offers = {{"a", "1", ContentKind::kJson, 10},
                                          {"a", "1", ContentKind::kJson, 11},
                                          {"a", "2", ContentKind::kJson, 30},
                                          {"a", "3", ContentKind::kJson, 30},
                                          {"b", "9", ContentKind::kJson, 20}};
    for (CandidateValue& offer : offers) offer.crdt = crdt;
    const auto resolver = ConflictResolver::make(rule).value();
    const auto rank = [](const CandidateValue& one) {
      return std::tie(one.bytes, one.stamp_millis);
    };
    do {
      const Resolution result = resolver.resolve({}, offers, 0, 2).value();
      BOOST_REQUIRE_EQUAL(result.winner   ? offers[*result.winner].bytes
                          : result.merged ? std::to_string(result.merged->number)
                                          : "undecided",
                          expected);
    } while (std::ranges::next_permutation(offers, {}, rank).found);
  };
  check({.strategy = ResolveBy::kLww}, {}, "3");
  check({.strategy = ResolveBy::kFww}, {}, "1");
  check({.strategy = ResolveBy::kCrdt}, {}, "9");
  check({.strategy = ResolveBy::kCrdt}, ItemType::kCounter, "12");
  check({.strategy = ResolveBy::kQuorum}, {}, "undecided");
  check({.strategy = ResolveBy::kQuorum, .weights = {{"a", 2}}}, {}, "3");
}

BOOST_AUTO_TEST_CASE(repeated_offers_do_not_overflow_the_largest_roster) {
  const std::vector<CandidateValue> offers = {{"a", "old", ContentKind::kText, 1},
                                              {"a", "new", ContentKind::kText, 2}};
  const auto resolver = ConflictResolver::make({}).value();
  BOOST_CHECK(resolver.resolve({}, offers, 0, UINT32_MAX).value().winner == 1U);
}

BOOST_AUTO_TEST_CASE(leaving_or_destruction_warns_once_of_the_unsettled_offers) {
  for (const bool leaves : {false, true}) {
    const auto hive = StateSynchronizer::open({}).value();
    std::string warnings;
    AgentEvents events;
    events.on_warning = [&](const auto& text) { warnings += text; };
    auto agent =
        SwarmAgent::open({.coordinator = hive->endpoint(), .swarm = "s", .agent = "ada"}, events)
            .value();
    BOOST_REQUIRE(agent->wait_attached(seconds(30)));
    for (const char* key : {"a", "a", "b", "c", "d", "e", "f", "f"})
      BOOST_REQUIRE(agent->offer(key, "oak"));
    BOOST_REQUIRE(agent->withdraw("b"));
    BOOST_REQUIRE(agent->synchronize({"a"}, {.timeout = seconds(30)}));
    if (leaves) {
      const auto left = agent->leave();
      BOOST_CHECK(!left && left.error().code == StatusCode::kUnknown &&
                  left.error().text == warnings);
    }
    agent.reset();
    BOOST_CHECK_EQUAL(warnings, "closed with 4 unsettled offers: 'c', 'd', 'e', ...");
  }
}

}  // namespace waggle::rounds_test
