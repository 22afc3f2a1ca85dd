// A relay's parts on one thread, linked to a coordinator's transport.

#include "runtime/io/relay/relay_sessions.h"

#include <cstddef>
#include <string>

#include <boost/test/unit_test.hpp>

#include "capnp/codec.h"
#include "runtime/io/polling/poll_set.h"
#include "runtime/io/system_clock.h"
#include "tests/runtime/io/scratch.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(relay_sessions_test)

struct LinkedRelay {
  LinkedRelay() {
    BOOST_REQUIRE(test::eventually([&] {
      BOOST_REQUIRE(forwarder.greet(directory.home()));
      poll_set.wait(monotonic_now() + Millis{1});
      forwarder.turn(monotonic_now());
      coordinator.take();
      return forwarder.responds(directory.home());
    }));
  }
  void say_hello(const std::string& name, Role role = Role::kMember) {
    Hello hello = get_as<Hello>(*test::hello_of(name));
    hello.role = role;
    sessions.on_request({PeerId(name), make_message(hello)}, {}, encode(hello));
  }
  std::size_t forwarded_at(Instant now) {
    for (int turn = 0; turn < 3; ++turn) sessions.turn(now);
    return forwarder.clients();
  }

  ZmqContext context;
  test::CoordinatorPump coordinator = test::coordinator_at(
      context, "tcp://127.0.0.1:*", {.listen = {}, .relays = {.accepted = {"edge"}}});
  test::CoordinatorPump agents = test::coordinator_at(context, "tcp://127.0.0.1:*");
  Forwarder forwarder{
      context,
      nullptr,
      {[](const auto&) { return false; }, [](const auto&, const auto&) {},
       [](const auto&, const auto&) {}, [](const auto&) {},
       [](const auto&) { return RelayGreeting{"edge", "here"}; }, [](const auto&, const auto&) {}}};
  PollSet poll_set{forwarder};
  OwnerDirectory directory{forwarder, {coordinator.transport->endpoint()}, {}};
  RelayOptions options;
  Fanout fanout{context, options, *agents.transport};
  RelaySessions sessions{*agents.transport, forwarder, directory, fanout};
};

BOOST_FIXTURE_TEST_CASE(agents_join_in_waves_and_commands_do_not_wait, LinkedRelay) {
  const Instant start = monotonic_now();
  for (int n = 0; n < 300; ++n) say_hello(std::to_string(n));
  say_hello("299");  // a repeat keeps its place
  BOOST_TEST(forwarded_at(start) == 128U);
  say_hello("command", Role::kClient);
  BOOST_TEST(forwarded_at(start) == 129U);

  Attached attached;
  attached.session = SessionId(1);
  sessions.on_reply(PeerId("0"), Frame(encode(attached)));
  sessions.on_reply(PeerId("1"), Frame(encode(Refused{Code::kDenied, 0, "no"})));
  sessions.on_peer_lost(PeerId("128"));
  BOOST_TEST(forwarded_at(start) == 131U);
  // Agents that never attach give up their places.
  BOOST_TEST(forwarded_at(start + Millis{600'000}) == 259U);
  BOOST_TEST(forwarded_at(start + Millis{700'000}) == 300U);
}

BOOST_FIXTURE_TEST_CASE(a_lookup_that_reaches_a_standalone_coordinator_is_closed, LinkedRelay) {
  Refused redirect;
  redirect.nodes = redirect.owner = agents.transport->endpoint().text();
  redirect.term = 1;
  directory.on_redirect(SwarmId("bees"), redirect);
  BOOST_REQUIRE(directory.turn(monotonic_now()));
  BOOST_TEST(forwarder.clients() == 1U);
  directory.on_reply(PeerId("lookup:bees"), Refused{Code::kRejected, 0, "reserved"});
  BOOST_TEST(forwarder.clients() == 0U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
