// When the coordinator sends real-time frames.

#include <boost/test/unit_test.hpp>

#include "features/realtime/packets.h"
#include "protocol/messages/realtime.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle::realtime_frames_test {

BOOST_AUTO_TEST_CASE(a_change_in_a_quiet_tick_leaves_at_once_although_frames_are_repeated) {
  CoreBench bench;
  const Welcome player = bench.join("a");
  const auto frames = [&] {
    ExpressActions actions;
    bench.core.express(bench.now, actions);
    return std::ranges::count_if(actions.send, [](const Send& one) {
      const auto& packet = get_as<RealtimePacket>(*get_as<SendTo>(one).message);
      return realtime::decode_down(packet.payload).value().frame.has_value();
    });
  };
  std::int64_t repeats = 0;
  bench.wait(100);
  for (std::uint64_t number = 1; number <= 60; ++number) {
    const realtime::UpPacket packet{
        .category = "c",
        .rate = 60,
        .updates = {{number, {.key = "k", .data = std::to_string(number)}}}};
    bench.receive("a", RealtimePacket{player.session, {}, packet.writes(), encode(packet)});
    BOOST_TEST(frames() == 1, "update " << number);
    for (int millis = 0; millis < 67; ++millis) {
      bench.wait(1);
      repeats += frames();
    }
  }
  BOOST_TEST(repeats >= 15);
}

}  // namespace waggle::realtime_frames_test
