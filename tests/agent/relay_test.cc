// Falling back to the request connection, and coordinators that do not support it.

#include <boost/test/unit_test.hpp>

#include "tests/agent/bench_of_bounds.h"
#include "tests/agent/commands.h"

namespace waggle {

BOOST_AUTO_TEST_CASE(the_relay_lasts_until_the_broadcast_socket_works) {
  BoundsBench bench;
  bench.receive(bench.welcome_to(1, 0));
  bench.wait(1'000);
  BOOST_TEST((bench.ups<RelayRequest>().at(0)->mode == RelayMode::kAll));
  bench.receive(Attached{SessionId(1), {}, {}});
  const Heartbeat beat{
      SwarmId("s"), BoundsBench::kStart, BroadcastNo(1), BoundsBench::kEpoch, {}, {}};
  bench.receive(beat);
  BOOST_TEST(bench.ups<RelayRequest>().empty());
  bench.hear(beat);
  bench.receive(beat);
  BOOST_TEST((bench.ups<RelayRequest>().at(0)->mode == RelayMode::kNone));
}

BOOST_AUTO_TEST_CASE(an_older_coordinator_is_not_asked_to_relay) {
  BoundsBench bench;
  Welcome welcome = bench.welcome_to(1, 0);
  welcome.features = kFeatureViews;
  bench.receive(welcome);
  bench.wait(1'000);
  BOOST_TEST(bench.ups<RelayRequest>().empty());
  bench.wait(2'000);
  BOOST_TEST(bench.counter("attach_timeouts") == 1U);
}

BOOST_AUTO_TEST_CASE(min_offers_is_refused_if_the_coordinator_would_ignore_it) {
  BoundsBench bench;
  Welcome welcome = bench.welcome_to(1, 0);
  welcome.features &= ~kFeatureMinOffers;
  bench.receive(welcome);
  bench.receive(Attached{SessionId(1), {}, {}});
  bench.feed(Command{sync_command(RequestId(7), {Key("k")}, {.min_offers = 2})});
  BOOST_TEST((bench.up<SyncRequest>() == nullptr));
  bench.feed(Tick{});
  BOOST_REQUIRE(bench.told<CommandFailed>() != nullptr);
  BOOST_TEST((bench.told<CommandFailed>()->error.code == Code::kUnsupported));
}

}  // namespace waggle
