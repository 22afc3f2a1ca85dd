// What agents of different versions are told about predicted real-time states.

#include <boost/test/unit_test.hpp>

#include "features/realtime/packets.h"
#include "protocol/messages/realtime.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle::realtime_predictions_test {

using realtime::UpdateKind;

BOOST_AUTO_TEST_CASE(an_older_agent_receives_only_real_states) {
  CoreBench bench;
  const Welcome current = bench.join("new");
  Hello hello = CoreBench::hello("old");
  hello.features &= ~kFeatureRealtimePredictions;
  bench.receive("old", hello);
  bench.close();
  const Welcome older = *bench.to<Welcome>("old");

  const auto send = [&](const char* peer, const Welcome& welcome,
                        std::map<std::uint64_t, realtime::Update> updates) {
    const realtime::UpPacket packet{.category = "c", .rate = 60, .updates = std::move(updates)};
    bench.receive(peer, RealtimePacket{welcome.session, {}, packet.writes(), encode(packet)});
  };
  send("new", current,
       {{1, {.key = "k", .data = "truth"}},
        {2, {.key = "k", .data = "guess", .predicted = realtime::Predicted{}}},
        {3, {UpdateKind::kSnapshot}}});
  send("old", older,
       {{1, {UpdateKind::kSet, "k", "refused", 99, {}, realtime::Strategy::kKeepOld}},
        {2, {UpdateKind::kSnapshot}}});
  bench.wait(100);
  BOOST_TEST(bench.last.persist.rows.empty());

  ExpressActions actions;
  bench.core.express(bench.now, actions);
  std::map<std::string, int> frames;
  for (const Send& one : actions.send) {
    const auto& sent = get_as<SendTo>(one);
    const std::string& payload = get_as<RealtimePacket>(*sent.message).payload;
    BOOST_TEST(payload.contains("truth"));
    BOOST_TEST(payload.contains("guess") == (sent.peer == PeerId("new")));
    if (realtime::decode_down(payload).value().frame) ++frames[sent.peer.value()];
  }
  BOOST_CHECK(actions.send.size() == 4 && frames["old"] == 1 && frames["new"] == 1);
}

}  // namespace waggle::realtime_predictions_test
