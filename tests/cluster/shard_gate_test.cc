#include "runtime/shard/shard_gate.h"

#include <utility>

#include <boost/test/unit_test.hpp>

#include "coordinator/coordinator.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/session.h"

namespace waggle {
namespace {

struct FakeSockets final : Transport {
  void receive(std::vector<Event>& events, std::size_t /*max*/) override {
    for (Event& event : std::exchange(incoming, {})) events.push_back(std::move(event));
  }
  void send(const Send& send) override {
    if (const auto* reply = get_if<SendTo>(&send)) sent.push_back(reply->message);
  }

  std::vector<Event> incoming;
  std::vector<MessagePtr> sent;
};

struct GatedCore {
  GatedCore() {
    shard.lease_lapsed = [] { return false; };
    shard.is_exclusive = [this] { return exclusive; };
    shard.check_open = [] { return Status(); };
    shard.screen = [this](const SwarmId&, auto /*moment*/) { return verdict; };
  }

  // Returns the last reply, if there was one.
  MessagePtr turn() {
    std::vector<Event> events;
    gate.receive(events, 16);
    Actions actions;
    for (const Event& event : events) core.step(event, {}, actions);
    core.finish({}, actions);
    for (const Send& send : actions.send) gate.send(send);
    const std::vector<MessagePtr> replies = std::exchange(sockets.sent, {});
    return replies.empty() ? nullptr : replies.back();
  }
  MessagePtr request(Message message) {
    sockets.incoming.emplace_back(Received{PeerId("peer"), make_message(std::move(message))});
    const MessagePtr reply = turn();
    return reply != nullptr ? reply : turn();  // a held request leaves in the next turn
  }
  MessagePtr say_hello() {
    Hello hello;
    hello.swarm = SwarmId("absent");
    hello.agent = AgentId("~client-1");
    hello.role = Role::kClient;
    return request(hello);
  }
  template <typename T>
  static bool is(const MessagePtr& message) {
    return message != nullptr && holds_alternative<T>(*message);
  }

  bool exclusive = true;
  std::optional<Status> verdict = Status();
  FakeSockets sockets;
  ShardBinding shard;
  Coordinator core{{}, {}};
  ShardGate gate{sockets, shard, core};
};

BOOST_FIXTURE_TEST_SUITE(shard_gate_test, GatedCore)

BOOST_AUTO_TEST_CASE(each_request_for_an_absent_swarm_waits_for_its_placement) {
  const MessagePtr welcome = say_hello();
  BOOST_REQUIRE(is<Welcome>(welcome));
  const Query query{get_as<Welcome>(*welcome).session, RequestId(1), StatusQuery{}};
  verdict.reset();
  BOOST_TEST((request(query) == nullptr));
  verdict = Status();
  BOOST_TEST(is<QueryResult>(turn()));

  verdict = Status(failed(Code::kUnavailable, "it is on another shard"));
  BOOST_TEST(is<NoSession>(request(query)));
  BOOST_TEST(is<Refused>(say_hello()));
}

BOOST_AUTO_TEST_CASE(unlogged_updates_are_answered_only_while_the_lease_is_exclusive) {
  for (const bool answered : {true, false}) {
    exclusive = answered;
    for (const Message& reply :
         {Message(RealtimePacket{}), Message(EphemeralResult{}), Message(PresenceReply{})})
      gate.send(SendTo{PeerId("peer"), make_message(reply)});
    BOOST_TEST(std::exchange(sockets.sent, {}).size() == (answered ? 3U : 0U));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
