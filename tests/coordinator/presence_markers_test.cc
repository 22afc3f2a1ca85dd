#include <cstdint>
#include <string>

#include <boost/test/unit_test.hpp>

#include "coordinator/presence/markers.h"
#include "features/presence/codec.h"
#include "protocol/messages/presence.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle {

BOOST_AUTO_TEST_CASE(a_presence_marker_is_renewed_by_updates_and_expires_without_them) {
  constexpr std::int64_t kDayMillis = std::int64_t{24} * 3600 * 1000;
  CoreBench bench;
  const SessionId session = bench.join("a").session;
  RequestId request;
  const auto update = [&](const std::string& space) {
    presence::SetCall call{.space = space};
    call.updates.push_back({{"ferry", presence::Position::lat_lon(54, 11)}});
    request = request.next();
    bench.receive("a", PresenceRequest{session, request, 1, encode(presence::Call{call})});
    bench.close();
  };
  const auto marked = [&](const std::string& space) {
    return bench.core.swarm(SwarmId("s"))->find(coord::geographic_marker(space))->live();
  };
  const auto pass_days = [&](std::int64_t days) {
    bench.now.wall_millis += days * kDayMillis;
    bench.wait(1'000);
  };
  update("busy");
  update("idle");
  pass_days(30);
  BOOST_TEST(marked("idle"));
  update("busy");
  pass_days(2);
  BOOST_TEST(marked("busy"));
  BOOST_TEST(!marked("idle"));
}

}  // namespace waggle
