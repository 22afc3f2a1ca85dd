// The C++ library keeps the order of its asynchronous calls.

#include <future>

#include <boost/test/unit_test.hpp>
#include <waggle/agent.h>
#include <waggle/state_synchronizer.h>

#include "tests/cpp/scratch.h"

namespace waggle::call_order_test {

struct TwoAgents {
  std::unique_ptr<SwarmAgent> open(const char* id, AgentEvents events = {}) const {
    auto agent = test::take(SwarmAgent::open(
        {.coordinator = hive->endpoint(), .swarm = "s", .agent = id}, std::move(events)));
    test::take(agent->wait_attached(test::kPatience));
    return agent;
  }

  std::unique_ptr<StateSynchronizer> hive = test::take(StateSynchronizer::open({}));
};

BOOST_FIXTURE_TEST_CASE(a_write_made_during_a_round_takes_effect_after_it, TwoAgents) {
  std::promise<void> asked;
  std::promise<void> release;
  AgentEvents events;
  events.on_state_request = [&, gate = release.get_future().share()](const RoundRequest&) {
    asked.set_value();
    gate.wait_for(test::kPatience);
    return std::vector<StateOffer>{{.key = "n", .value = "4", .crdt = ItemType::kCounter}};
  };
  const auto bob = open("bob", events);
  const auto ada = open("ada");
  auto round = std::async(std::launch::async,
                          [&] { return ada->synchronize({"n"}, {.timeout = test::kPatience}); });
  asked.get_future().wait_for(test::kPatience);
  const WriteTicket erased = test::take(ada->erase("n"));
  test::committed(ada->commit(WriteGroup().put("other", "passes"), test::kPatience));
  release.set_value();
  test::take(round.get());
  BOOST_TEST(test::committed(ada->wait(erased, test::kPatience)).changed);
  BOOST_TEST(!test::take(ada->get("n")).exists);
}

BOOST_FIXTURE_TEST_CASE(a_handler_can_call_its_agent_during_the_agents_own_round, TwoAgents) {
  std::unique_ptr<SwarmAgent> ada;
  AgentEvents events;
  events.on_state_request = [&](const RoundRequest&) {
    const bool known = ada->get("n").has_value();
    return std::vector<StateOffer>{
        {.key = "n", .value = known ? "4" : "0", .crdt = ItemType::kCounter}};
  };
  ada = open("ada", events);
  test::take(checked(ada->synchronize({"n"}, {.timeout = std::chrono::seconds(20)})));
  BOOST_TEST(test::take(ada->get("n")).number == 4);
}

BOOST_FIXTURE_TEST_CASE(a_condition_protects_the_read_of_its_own_thread, TwoAgents) {
  const auto ada = open("ada");
  const auto put = [&](const char* value) {
    return ada->commit(WriteGroup().put("plan", value).if_unchanged(), test::kPatience);
  };
  test::take(ada->get("plan"));
  test::committed(std::async(std::launch::async, [&] {
                    std::ignore = ada->get("plan");
                    return put("north");
                  }).get());
  const Expected<WriteResult> late = put("south");
  BOOST_TEST((!late && late.error().code == StatusCode::kConflict));
  BOOST_TEST(test::take(ada->get("plan")).bytes == "north");
  test::committed(put("north, then east"));
}

}  // namespace waggle::call_order_test
