#include "runtime/io/sockets/handshake_watch.h"

#include <boost/test/unit_test.hpp>

#include "tests/runtime/io/raw_peer.h"
#include "tests/runtime/io/scratch.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(handshake_watch_test)

BOOST_AUTO_TEST_CASE(a_paused_coordinator_is_unavailable_however_often_the_handshake_times_out) {
  const test::RawTcp paused = test::RawTcp::listener();
  const ZmqContext context;
  HandshakeWatch watch;
  Socket dealer = Socket::open(context, zmq::socket_type::dealer, {.frame_bytes_max = -1}).value();
  dealer.set(zmq::sockopt::handshake_ivl, 250);
  watch = HandshakeWatch(context, dealer, false);
  BOOST_REQUIRE(dealer.connect(*parse_dial("127.0.0.1:" + std::to_string(paused.port()))));
  for (int attempt = 0; attempt < 6; ++attempt) {
    std::optional<Error> failure;
    BOOST_REQUIRE(test::eventually([&] { return (failure = watch.take()).has_value(); }));
    BOOST_TEST(to_text(failure->code) == "unavailable");
    BOOST_TEST(failure->text.contains("paused"));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
