#include "runtime/io/flow/flow.h"

#include <array>
#include <cerrno>
#include <deque>
#include <string>
#include <tuple>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"
#include "protocol/all_messages.h"
#include "runtime/io/flow/peer_flows.h"

namespace waggle::flow_test {
namespace {

std::string noise(Prng& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.below(256));
  return bytes;
}

// Two flows, joined by a link with a rate and a delay. Side 0 plays the agent.
struct Wire {
  struct Side {
    Flow flow;
    std::deque<std::pair<Instant, std::string>> leaving;  // with the time of arrival
    double free_at = 0;
    std::size_t bytes = 0;
    std::vector<std::string> received;
  };

  Wire(double rate, std::int64_t one_way) : bytes_per_milli(rate / 1000), delay(one_way) {
    reconnect();
  }

  void reconnect() {
    session = session.next();
    for (Side& side : sides) {
      side.leaving.clear();
      side.free_at = 0;
      side.flow.open(session, 1, side.flow.sender.unfinished());
    }
  }

  void send(std::size_t from, const std::string& bytes, Lane lane, std::uint64_t subject = 0) {
    sides[from].flow.sender.push({Frame(bytes), lane, subject});
  }

  void step() {
    now = now + Millis{5};
    for (std::size_t i = 0; i < 2; ++i) {
      Side& side = sides[i];
      side.flow.sender.flush(now, [&](const Frame& frame) {
        side.bytes += frame.size();
        side.free_at = std::max(side.free_at, static_cast<double>(now.millis)) +
                       static_cast<double>(frame.size()) / bytes_per_milli;
        if (losses.below(1000) >= lost_per_thousand)
          side.leaving.emplace_back(Instant{static_cast<std::int64_t>(side.free_at) + delay},
                                    frame.bytes());
        return true;
      });
      for (; !side.leaving.empty() && side.leaving.front().first <= now; side.leaving.pop_front())
        arrive(sides[1 - i], side.leaving.front().second);
    }
  }

  void arrive(Side& side, const std::string& bytes) {
    if (!is_flow_frame(bytes)) return side.received.push_back(bytes);
    const Flow::Arrival arrival = side.flow.receive(decode_flow_frame(bytes).value(), now);
    if (arrival.message) side.received.push_back(*arrival.message);
    if (arrival.transfer) ++transfers;
  }

  // Returns how long it takes until side 1 has that many messages.
  std::int64_t until_received(std::size_t count, std::int64_t limit = 1'000'000) {
    const Instant began = now;
    while (sides[1].received.size() < count && (now - began).count < limit) step();
    return (now - began).count;
  }

  double bytes_per_milli;
  std::int64_t delay;
  std::uint64_t lost_per_thousand = 0;
  int transfers = 0;
  Prng losses{7};
  Instant now;
  SessionId session;
  std::array<Side, 2> sides;
};

BOOST_AUTO_TEST_SUITE(flow_control)

BOOST_AUTO_TEST_CASE(a_large_message_fills_the_link_and_control_passes_it) {
  Prng random(1);
  const std::string large = noise(random, 1'000'000);
  for (const auto& [rate, delay] : {std::pair(8'000, 600), {8'000, 0}, {125'000, 50}}) {
    Wire wire(rate, delay);
    wire.send(0, large, Lane::kOrdered);
    const std::int64_t least = std::int64_t{1'000'000'000} / rate;
    wire.until_received(1, least / 2);
    wire.send(0, "heartbeat", Lane::kControl);
    BOOST_TEST(wire.until_received(1) < 3'500);
    wire.send(0, "answer", Lane::kRounds);
    BOOST_TEST(wire.until_received(2) < 3'500);
    wire.until_received(3);
    BOOST_TEST((wire.sides[1].received == std::vector<std::string>{"heartbeat", "answer", large}));
    BOOST_TEST(wire.now.millis < least * 11 / 10);
  }
}

BOOST_AUTO_TEST_CASE(a_download_does_not_slow_an_upload) {
  Wire wire(8'000, 300);
  wire.send(1, std::string(2'000'000, 'x'), Lane::kBulk);
  wire.until_received(1, 20'000);
  wire.send(0, std::string(500'000, 'y'), Lane::kOrdered);
  BOOST_TEST(wire.until_received(1) < 72'000);
}

BOOST_AUTO_TEST_CASE(many_small_messages_keep_their_order_and_do_not_delay_control) {
  Wire wire(8'000, 600);
  for (int n = 0; n < 500; ++n)
    wire.send(0, std::to_string(n) + std::string(900, ' '), Lane::kOrdered);
  wire.until_received(100);
  wire.send(0, "heartbeat", Lane::kControl);
  wire.until_received(501);
  std::vector<std::string>& received = wire.sides[1].received;
  BOOST_TEST((std::ranges::find(received, "heartbeat") - received.begin() < 130));
  std::erase(received, "heartbeat");
  for (std::size_t n = 0; n < 500; ++n) BOOST_TEST(std::stoul(received.at(n)) == n);
}

BOOST_AUTO_TEST_CASE(a_repeat_is_dropped_until_the_first_has_arrived) {
  Wire wire(8'000, 600);
  const std::string first(40'000, 'a');
  wire.send(0, first, Lane::kBulk, 5);
  while (wire.sides[1].received.empty()) {
    wire.send(0, first, Lane::kBulk);
    wire.send(0, std::string(40'001, 'b'), Lane::kBulk, 5);
    wire.step();
  }
  wire.until_received(2, 20'000);
  BOOST_TEST(wire.sides[1].received.size() == 1U);
  wire.send(0, first, Lane::kBulk, 5);
  wire.until_received(2, 20'000);
  BOOST_TEST(wire.sides[1].received.size() == 2U);
}

BOOST_AUTO_TEST_CASE(writes_that_are_sent_again_after_a_gap_all_follow_the_missing_one) {
  Wire wire(8'000, 600);
  for (const char batch : {'2', '3', '3', '1', '2', '3'}) {
    wire.sides[0].flow.sender.push({Frame(std::string(20'000, batch)), Lane::kOrdered, 0, true});
    wire.step();
  }
  wire.until_received(6, 30'000);
  std::string order;
  for (const std::string& batch : wire.sides[1].received) order += batch.front();
  BOOST_TEST(order == "23123");
}

BOOST_AUTO_TEST_CASE(a_cut_message_resumes_although_its_header_has_changed) {
  Prng random(2);
  for (const std::string& value : {noise(random, 1'000'000), std::string(1'000'000, 'x')}) {
    Wire wire(8'000, 300);
    std::string message;
    for (int session = 0; session < 20 && wire.sides[1].received.empty(); ++session) {
      wire.reconnect();
      message = noise(random, 100 + random.below(50)) + value;
      wire.send(0, message, Lane::kOrdered);
      wire.until_received(1, 10'000);
    }
    BOOST_TEST((wire.sides[1].received == std::vector{message}));
  }
}

BOOST_AUTO_TEST_CASE(a_long_round_trip_alone_is_no_slow_transfer) {
  Wire wire(1e9, 300);
  for (char n = 1; n < 10; ++n) {
    wire.send(0, std::string(9'000, n), Lane::kOrdered);
    wire.until_received(SIZE_MAX, 2'000);
  }
  BOOST_TEST(wire.transfers == 0);
  wire.send(0, std::string(1'000'000, 'x'), Lane::kOrdered);
  wire.until_received(10);
  BOOST_TEST(wire.transfers > 0);
}

BOOST_AUTO_TEST_CASE(an_opening_with_too_many_blocks_is_refused) {
  const std::string names(1'000'000, 'x');
  BOOST_TEST(!decode_flow_frame(
      encode_flow_frame({.kind = FlowFrame::Kind::kOpen, .session = SessionId(1), .body = names})));
}

BOOST_AUTO_TEST_CASE(lost_frames_lose_whole_messages_and_never_stop_the_flow) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Prng random(seed);
    Wire wire(200'000, 20);
    wire.losses = Prng(seed);
    wire.lost_per_thousand = 50;
    std::vector<std::string> sent;
    for (int n = 0; n < 30; ++n) {
      if (random.below(10) == 0) wire.reconnect();
      // Equal sizes let the parts of two messages fit together.
      sent.push_back(random.below(3) == 0 && n > 0 ? sent.back() : noise(random, 20'000));
      wire.send(0, sent.back(), static_cast<Lane>(1 + random.below(3)));
      wire.until_received(SIZE_MAX, random.between(0, 200));
    }
    wire.lost_per_thousand = 0;
    sent.push_back(noise(random, 50'000));
    wire.send(0, sent.back(), Lane::kBulk);
    wire.until_received(SIZE_MAX, 20'000);
    for (const std::string& one : wire.sides[1].received)
      BOOST_TEST(std::ranges::count(sent, one) > 0);
    BOOST_TEST(std::ranges::count(wire.sides[1].received, sent.back()) == 1);
  }
}

struct Peers {
  void part(const std::string& peer, std::size_t offset, const std::string& bytes) {
    const FlowFrame frame{
        FlowFrame::Kind::kPart, SessionId(1), offset + 1, Lane::kOrdered, 1, offset, 60'000, bytes};
    if (offset == 0)
      (void)flows.receive(PeerId(peer), {.kind = FlowFrame::Kind::kOpen, .session = SessionId(1)},
                          now);
    now = now + Millis{1};
    completed = flows.receive(PeerId(peer), frame, now).message.has_value();
  }

  int write(const Frame& frame) {
    if (error != 0 || !is_flow_frame(frame.bytes())) return error;
    const FlowFrame written = decode_flow_frame(frame.bytes()).value();
    if (written.has_payload()) last_part = written;
    return 0;
  }

  // Sends a large reply, whose echo arrives after `transfer`. Returns false if it is dropped.
  bool deliver(const Message& reply, Millis transfer) {
    last_part = {};
    flows.send(PeerId("a"), classify(reply, Frame(std::string(8'000, 'x'))), now);
    if (!last_part.has_payload()) return false;
    now = now + transfer;
    const FlowFrame echo{
        .kind = FlowFrame::Kind::kEcho, .session = last_part.session, .number = last_part.number};
    std::ignore = flows.receive(PeerId("a"), echo, now);
    return true;
  }

  Instant now;
  bool completed = false;
  int error = 0;
  std::vector<PeerId> overflowed;
  FlowFrame last_part;  // its body is no longer valid
  PeerFlows::Counters counters;
  PeerFlows flows{{.peer_bytes = 60'000, .all_bytes = 100'000},
                  {.write = [this](const PeerId&, const Frame& frame) { return write(frame); },
                   .on_disconnected = [](const PeerId&) {},
                   .on_overflow = [this](const PeerId& peer) { overflowed.push_back(peer); }},
                  counters};
};

BOOST_FIXTURE_TEST_CASE(unfinished_uploads_are_bounded_and_the_longest_silent_goes, Peers) {
  for (const char* peer : {"a", "b", "c"}) part(peer, 0, std::string(40'000, 'x'));
  part("b", 40'000, std::string(20'000, 'x'));
  BOOST_TEST(completed);
  part("a", 40'000, std::string(20'000, 'x'));
  BOOST_TEST(!completed);
}

BOOST_FIXTURE_TEST_CASE(a_full_queue_ends_only_a_peer_without_flow_control, Peers) {
  part("new", 0, "x");
  error = EAGAIN;
  for (const char* peer : {"old", "new"})
    for (char n = 0; n < 3; ++n) flows.send(PeerId(peer), {Frame(std::string(25'000, n))}, now);
  BOOST_TEST((overflowed == std::vector{PeerId("old")}));
  BOOST_TEST(counters.bytes_queued == 50'000U);
  BOOST_TEST(counters.peers_queued == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_slow_reply_is_not_repeated_just_after_its_last_echo, Peers) {
  part("a", 0, "x");
  SubscriptionUpdate update;
  update.stream = update.sequence = 1;
  QueryResult result;
  result.request = RequestId(7);
  for (const MessagePtr& reply : {make_message(result), make_message(update)}) {
    BOOST_TEST(deliver(*reply, Millis{1}));
    BOOST_TEST(deliver(*reply, kSlowTransfer));
    BOOST_TEST(!deliver(*reply, kSlowTransfer));
    now = now + Millis{1'000};
    BOOST_TEST(deliver(*reply, kSlowTransfer));
  }
  update.sequence = 2;
  BOOST_TEST(deliver(*make_message(update), kSlowTransfer));
  update.stream = 2;
  BOOST_TEST(deliver(*make_message(update), kSlowTransfer));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::flow_test
