// Predicted real-time updates and a coordinator that does not know them.

#include <boost/test/unit_test.hpp>

#include "features/realtime/calls.h"
#include "features/realtime/packets.h"
#include "protocol/messages/realtime.h"
#include "tests/agent/bench_of_bounds.h"

namespace waggle::realtime_predictions_test {

BOOST_AUTO_TEST_CASE(a_prediction_is_never_sent_to_an_older_coordinator) {
  BoundsBench bench;
  bench.features &= ~kFeatureRealtimePredictions;
  // Both are made before the coordinator's version is known.
  const realtime::Update guess{.key = "k", .data = "guess", .predicted = realtime::Predicted{}};
  bench.feed(Command{realtime::command({"c", guess}, RequestId(1))});
  bench.feed(Command{
      realtime::command({"c", realtime::Update{.key = "k", .data = "real"}}, RequestId(2))});
  bench.attach();

  ExpressActions actions;
  bench.core.express(bench.now, actions);
  BOOST_REQUIRE(actions.deliver.size() == 1 && actions.send.size() == 1);
  const auto& failure = get_as<CommandFailed>(actions.deliver.front());
  BOOST_CHECK(failure.request == RequestId(1) && failure.error.code == Code::kUnsupported);
  const auto& sent = get_as<RealtimePacket>(*get_as<SendUp>(actions.send.front()).message);
  const realtime::UpPacket packet = realtime::decode_up(sent.payload).value();
  BOOST_CHECK(packet.settled == 1 && packet.updates.size() == 1 &&
              packet.updates.at(2).data == "real");
}

BOOST_AUTO_TEST_CASE(a_refused_prediction_does_not_hold_up_real_updates) {
  BoundsBench bench;
  bench.features &= ~kFeatureRealtimePredictions;
  bench.attach();
  const realtime::Update real{.key = "k", .data = "real"};
  const realtime::Update guess{.key = "k", .data = "guess", .predicted = realtime::Predicted{}};
  bench.feed(Command{realtime::command({"c", real}, RequestId(1))});
  bench.feed(Command{realtime::command({"c", guess}, RequestId(2))});
  const auto* failure = bench.told<CommandFailed>();
  BOOST_CHECK(failure != nullptr && failure->error.code == Code::kUnsupported);
  bench.feed(Command{realtime::command({"c", real}, RequestId(3))});

  ExpressActions actions;
  bench.core.express(bench.now, actions);
  const auto& sent = get_as<RealtimePacket>(*get_as<SendUp>(actions.send.at(0)).message);
  const realtime::UpPacket packet = realtime::decode_up(sent.payload).value();
  BOOST_CHECK(packet.updates.size() == 2 && packet.updates.contains(2));
}

}  // namespace waggle::realtime_predictions_test
