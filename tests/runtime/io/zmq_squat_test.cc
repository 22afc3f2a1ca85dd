// A peer may choose its routing id, also one that libzmq would give to the next peer, and then
// libzmq ends the process of the ROUTER. Ids are counted from a number that rand() gives, so who
// knows the sequence of an unseeded process knows them all: here peers sit on the first of it. A
// program of its own, since only the first sockets of a process draw them.

#include <array>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "runtime/io/sockets/zap.h"
#include "tests/runtime/io/raw_peer.h"
#include "tests/runtime/io/scratch.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(zmq_squat_test)

using namespace test;

constexpr int kDraws = 24;     // each ROUTER, REP and REQ socket takes one
constexpr int kIdsOfEach = 3;  // peers that may come in between
constexpr int kVictims = 8;

// What libzmq draws, in the order in which an unseeded process does.
std::vector<std::uint32_t> first_draws() {
  std::array<char, 128> state{};
  random_data data{};
  BOOST_REQUIRE(initstate_r(1, state.data(), state.size(), &data) == 0);
  const auto next = [&] {
    std::int32_t number = 0;
    random_r(&data, &number);
    return static_cast<std::uint32_t>(number);
  };
  std::vector<std::uint32_t> draws;
  for (int i = 0; i < kDraws; ++i) {
    const std::uint32_t low = next();
    draws.push_back(low | next() << 31);
  }
  BOOST_REQUIRE(draws[0] == 0x6b8b4567u);
  BOOST_REQUIRE(draws[1] == 0xe43c9869u);
  return draws;
}

std::string routing_id_of(std::uint32_t number) {
  std::string id(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) id += static_cast<char>(number >> shift);
  return id;
}

void attack(CoordinatorPump& coordinator, const LinkKeysPtr& keys) {
  const RawContext context;
  std::vector<std::unique_ptr<RawSocket>> peers;
  const auto connect = [&](const std::string& id) {
    RawSocket& peer =
        *peers.emplace_back(std::make_unique<RawSocket>(context.handle(), ZMQ_DEALER));
    if (!id.empty()) peer.set(ZMQ_ROUTING_ID, id);
    if (keys != nullptr) {
      peer.set(ZMQ_CURVE_SERVERKEY, keys->coordinator.link);
      peer.set(ZMQ_CURVE_PUBLICKEY, keys->own->pub().link);
      peer.set(ZMQ_CURVE_SECRETKEY, keys->own->link());
    }
    peer.connect(coordinator.transport->endpoint().text());
    peer.send({"x"});
  };
  for (const std::uint32_t draw : first_draws())
    for (std::uint32_t i = 0; i < kIdsOfEach; ++i) connect(routing_id_of(draw + i));
  for (int i = 0; i < kDraws * kIdsOfEach; ++i)
    static_cast<void>(coordinator.wait_for<Malformed>());
  for (int i = 0; i < kVictims; ++i) connect({});
  for (int i = 0; i < kVictims; ++i) static_cast<void>(coordinator.wait_for<Malformed>());
}

BOOST_AUTO_TEST_CASE(squatted_routing_ids_do_not_end_the_process) {
  const ZmqContext context;
  CoordinatorPump coordinator = coordinator_at(context, "tcp://127.0.0.1:*");
  attack(coordinator, nullptr);
}

BOOST_AUTO_TEST_CASE(nor_do_those_of_a_peer_with_an_authorized_key) {
  const auto key = [](std::uint8_t number) {
    Key32 seed{};
    seed.fill(number);
    return std::make_shared<const SecretKey>(seed);
  };
  const SecretKeyPtr own = key(1);
  const SecretKeyPtr insider = key(2);
  const ZmqContext context;
  Admission admission;
  static_cast<void>(admission.replace({{insider->pub(), AgentId("insider"), {}, {}, {}}}));
  const ZapHandler handler(context, admission, {});
  ZmqCoordinatorTransport::Options options;
  options.key = own;
  options.admission = &admission;
  CoordinatorPump coordinator = coordinator_at(context, "tcp://127.0.0.1:*", options);
  attack(coordinator, std::make_shared<const LinkKeys>(LinkKeys{insider, own->pub()}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
