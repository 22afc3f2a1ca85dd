// An agent whose application outlives it passes its offers to the next one.

#include "protocol/calls/resume.h"

#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/agent/bench_of_bounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(resumed_offers)

struct Hosted : BoundsBench {
  explicit Hosted(Incarnation previous = {}) : BoundsBench({}, resumable(previous)) { attach(); }

  static AgentOptions resumable(Incarnation previous) {
    AgentOptions given = options();
    given.stored = false;
    given.resumes = {Incarnation(1), previous};
    return given;
  }
  void offer_nest(const std::string& state = {}) {
    feed(Command(OfferCommand{.request = RequestId(1),
                              .key = Key("nest"),
                              .value = Register{ContentType::kText, "oak"},
                              .resume = state}));
  }
  void ask_for_nest() {
    StateRequest request;
    request.swarm = options().swarm;
    request.start = kStart;
    request.round = RoundId(5);
    request.epoch = kEpoch;
    request.keys = {{Key("nest"), {}, {}}};
    request.remaining_millis = 60'000;
    receive(request);
  }
  [[nodiscard]] Offer sent_offer() const {
    BOOST_REQUIRE(up<StateResponse>() != nullptr);
    return up<StateResponse>()->answers.at(0).offer;
  }
  Hlc next_confirmation() {
    for (int ticks = 0; ticks < 100; ++ticks) {
      wait(100);
      if (const auto* beat = up<AgentHeartbeat>()) return beat->oldest_offer;
    }
    BOOST_FAIL("no heartbeat was sent");
    return {};
  }
};

BOOST_FIXTURE_TEST_CASE(an_outcome_is_confirmed_only_once_the_application_has_it, Hosted) {
  offer_nest();
  ask_for_nest();
  const Hlc id = sent_offer().id();
  receive(OfferResult{SessionId(1), RoundId(5), {{Key("nest"), id, true, {}}}});
  BOOST_REQUIRE(told<OfferSettled>() != nullptr);
  const std::uint64_t number = told<ResumeChanged>()->number;
  feed(Command(ResumeCommand{.confirmed = number - 1}));
  BOOST_TEST((next_confirmation() == id));
  feed(Command(ResumeCommand{.confirmed = number}));
  BOOST_TEST((next_confirmation() > id));
}

BOOST_FIXTURE_TEST_CASE(the_next_agent_answers_with_the_same_offer_once_it_is_restored, Hosted) {
  offer_nest();
  const std::string state = told<ResumeChanged>()->entries.back().state;
  ask_for_nest();
  Hosted next(Incarnation(1));
  BOOST_TEST((next.next_confirmation() == Hlc{}));
  next.ask_for_nest();
  BOOST_TEST(next.up<StateResponse>() == nullptr);
  next.offer_nest("damaged");
  BOOST_TEST(next.told<CommandFailed>() != nullptr);
  next.offer_nest(state);
  next.feed(Command(ResumeCommand{.complete = true}));
  BOOST_TEST((next.sent_offer() == sent_offer()));
}

BOOST_FIXTURE_TEST_CASE(the_next_agent_knows_of_a_put_that_followed_the_offer, Hosted) {
  offer_nest();
  feed(Command(
      ReadCommand{.request = RequestId(2), .keys = {Key("nest")}, .glob = {}, .at_least = {}}));
  write(3, PutOp{ContentType::kText, "elm"}, "nest");
  BOOST_REQUIRE(told<ResumeChanged>() != nullptr);
  Hosted next(Incarnation(1));
  next.offer_nest(told<ResumeChanged>()->entries.back().state);
  next.feed(Command(ResumeCommand{.complete = true}));
  next.ask_for_nest();
  BOOST_TEST(next.sent_offer().basis.put_since);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
