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

}  // namespace waggle
