// A coordinator that runs short of descriptors, and peers that misbehave by one connection.

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <sys/resource.h>
#include <sys/un.h>

#include "tests/runtime/io/raw_peer.h"
#include "tests/runtime/io/scratch.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(connection_guard_test)

using namespace test;

// The limit of open files, for one test.
class FewDescriptors {
 public:
  explicit FewDescriptors(rlim_t most) {
    BOOST_REQUIRE(getrlimit(RLIMIT_NOFILE, &before_) == 0);
    const rlimit few{std::min(most, before_.rlim_max), before_.rlim_max};
    BOOST_REQUIRE(setrlimit(RLIMIT_NOFILE, &few) == 0);
  }
  ~FewDescriptors() { setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

struct Place {
  explicit Place(const std::string& listen = "tcp://127.0.0.1:*")
      : coordinator(coordinator_at(context, listen)) {}

  ZmqContext context;
  CoordinatorPump coordinator;

  [[nodiscard]] ConnectionGuard::Counters connections() const {
    return coordinator.transport->connections();
  }
  [[nodiscard]] std::uint16_t port() const { return coordinator.transport->endpoint().port; }
  void serves(AgentPump& agent, const PeerId& peer) {
    coordinator.transport->send(SendTo{peer, bye_of(1)});
    static_cast<void>(agent.wait_for<Received>());
  }
  std::string channel(const std::string& swarm = "bees") {
    coordinator.transport->send(OpenChannel{SwarmId(swarm), {}});
    return coordinator.wait_for<ChannelOpened>().channel;
  }
};

BOOST_AUTO_TEST_CASE(silent_connections_make_room_and_who_shook_hands_stays) {
  Place place;
  AgentPump early = agent_of(place.context, place.coordinator.transport->endpoint());
  const PeerId peer = greet(place.coordinator, early, "early");
  // Half of them are kept free. Each connection takes two here, since both ends are ours.
  const FewDescriptors few(800);
  std::vector<RawTcp> silent;
  for (int i = 0; i < 300; ++i) silent.push_back(RawTcp::to(place.port()));
  BOOST_TEST(eventually([&] { return place.connections().refused > 0; }));
  // The oldest go first, and they are told.
  BOOST_TEST(eventually([&] { return silent.front().closed(); }));
  AgentPump late = agent_of(place.context, place.coordinator.transport->endpoint());
  place.serves(late, greet(place.coordinator, late, "late"));
  place.serves(early, peer);
  BOOST_TEST(place.coordinator.transport->counters().peers_lost == 0u);
  silent.clear();
  BOOST_TEST(eventually([&] { return place.connections().open == 2u; }));
}

BOOST_AUTO_TEST_CASE(who_subscribes_without_end_is_ended_alone) {
  Place place;
  const std::string channel = place.channel();
  AgentPump honest = agent_of(place.context, place.coordinator.transport->endpoint());
  honest.transport->send(JoinChannel{channel, Nonce(1)});
  static_cast<void>(place.coordinator.wait_for<Subscribed>());
  const RawContext context;
  RawSocket greedy(context.handle(), ZMQ_SUB);
  greedy.set(ZMQ_RECONNECT_IVL, -1);
  for (int i = 0; i < 10'000; ++i) greedy.set(ZMQ_SUBSCRIBE, "topic " + std::to_string(i));
  greedy.connect("tcp://127.0.0.1:" + std::to_string(channel_port(channel)));
  // Only who was seen to come is counted, and this one says nothing more after its first 1,000.
  BOOST_REQUIRE(eventually([&] { return place.connections().open == 3u; }));
  BOOST_TEST(eventually([&] {
    place.coordinator.take();
    return place.connections().unwelcome == 1u && place.connections().open == 2u;
  }));
  place.coordinator.transport->send(Broadcast{SwarmId("bees"), heartbeat_of(9)});
  static_cast<void>(honest.wait_for<BroadcastReceived>());
}

BOOST_AUTO_TEST_CASE(connections_of_a_socket_that_is_gone_are_forgotten) {
  Place place;
  const std::string channel = place.channel();
  std::vector<RawTcp> silent;
  for (int i = 0; i < 10; ++i) silent.push_back(RawTcp::to(channel_port(channel)));
  BOOST_TEST(eventually([&] { return place.connections().open == 10u; }));
  place.coordinator.transport->shut_out({});
  BOOST_TEST(eventually([&] {
    place.coordinator.take();
    return place.connections().open == 0u;
  }));
}

// Each socket has its own queue of events, so the guard sees a descriptor's uses in any order.
BOOST_AUTO_TEST_CASE(a_connection_is_counted_although_another_socket_just_had_its_descriptor) {
  Place place;
  const std::array ports{place.port(), channel_port(place.channel()),
                         channel_port(place.channel("wasps"))};
  for (int pass = 0; pass < 10; ++pass) {
    std::vector<RawTcp> staying;
    for (std::size_t round = 0; round < 300; ++round) {
      for (std::size_t i = 0; i < 10; ++i) RawTcp::to(ports[(round + 1 + i % 2) % 3]).reset();
      staying.push_back(RawTcp::to(ports[round % 3]));
      staying.back().read(1);
    }
    BOOST_REQUIRE(eventually([&] { return place.connections().open == staying.size(); }));
    for (RawTcp& connection : staying) connection.reset();
    BOOST_REQUIRE(eventually([&] { return place.connections().open == 0u; }));
  }
}

// After a restart, agents dial a broadcast socket before it is open.
BOOST_AUTO_TEST_CASE(the_first_connection_to_a_broadcast_socket_is_counted) {
  const TempDirectory directory;
  Place place("ipc://" + directory.file("socket"));
  std::vector<int> early;
  for (int i = 0; i < 150; ++i) {
    const std::string swarm = "swarm-" + std::to_string(i);
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    channel_endpoint(place.coordinator.transport->endpoint(), SwarmId(swarm), 0)
        ->path.copy(address.sun_path, sizeof address.sun_path - 1);
    early.push_back(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const std::jthread dialling([&](const std::stop_token& stop) {
      bool last_try = false;
      while (::connect(early.back(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 &&
             !std::exchange(last_try, stop.stop_requested())) {
      }
    });
    static_cast<void>(place.channel(swarm));
  }
  BOOST_TEST(eventually([&] { return place.connections().open == early.size(); }));
  for (const int descriptor : early) ::close(descriptor);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
