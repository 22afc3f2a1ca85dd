// Any frames of flow control, from a few peers, between the coordinator's own messages.

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limits.h"
#include "runtime/io/flow/peer_flows.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_flow {
namespace {

constexpr std::size_t kQueueBytes = 50'000;

// A step is a byte that chooses the peer and the action, and a string.
void try_input(const std::uint8_t* data, std::size_t size) {
  int error = 0;
  PeerFlows::Counters counters;
  PeerFlows flows(
      {kQueueBytes, 2 * kQueueBytes},
      {.write =
           [&](const PeerId&, const Frame& frame) {
             WAGGLE_CHECK(!is_flow_frame(frame.bytes()) || decode_flow_frame(frame.bytes()));
             return error;
           },
       .on_disconnected = [](const PeerId&) {},
       .on_overflow = [](const PeerId&) {}},
      counters);
  ByteReader in("steps", {reinterpret_cast<const char*>(data), size});
  for (Instant now; !in.at_end() && !in.failed(); now = now + Millis{300}) {
    const std::uint8_t step = in.u8();
    const std::string bytes(in.string(size));
    const PeerId peer(std::to_string(step % 4));
    const int action = step / 4;
    if (action == 0) {
      const std::string frame = "WGF1" + bytes;
      if (const Result<FlowFrame> decoded = decode_flow_frame(frame)) {
        WAGGLE_CHECK(encode_flow_frame(*decoded) == frame);
        const auto message = flows.receive(peer, *decoded, now).message;
        WAGGLE_CHECK(message.value_or("").size() <= limits::kFrameBytes);
      }
    } else if (action <= 3) {
      flows.send(peer, {Frame(std::string(1 + 500 * bytes.size(), 'x')), static_cast<Lane>(action)},
                 now);
    } else if (action <= 6) {
      error = action == 4 ? 0 : action == 5 ? EAGAIN : EHOSTUNREACH;
    } else if (action == 7) {
      flows.close(peer);
    } else {
      now = now + Millis{100 * action * action};
      flows.retry(now);
    }
    WAGGLE_CHECK(counters.bytes_queued <= 4 * kQueueBytes && counters.peers_queued <= 4);
  }
  for (int peer = 0; peer < 4; ++peer) flows.forget(PeerId(std::to_string(peer)));
  WAGGLE_CHECK(counters.bytes_queued == 0 && counters.peers_queued == 0);
}

testing::Seeds seeds() {
  using Kind = FlowFrame::Kind;
  const std::string value(13'000, 'x');
  const std::string name = split_into_blocks(value).front().name;
  ByteWriter out;
  const auto receive = [&](std::uint8_t peer, const FlowFrame& frame) {
    out.u8(peer);
    out.string(encode_flow_frame(frame).substr(4));
  };
  receive(0, {.kind = Kind::kOpen, .session = SessionId(1), .number = 9});
  receive(0, {Kind::kPart, SessionId(1), 5, Lane::kOrdered, 1, 0, 14'000, value});
  receive(1, {.kind = Kind::kOpen, .session = SessionId(2), .number = 9, .body = name});
  receive(1, {Kind::kCopy, SessionId(2), 5, Lane::kOrdered, 1, 0, 14'000, name});
  out.u8(13);
  out.string(std::string(60, ' '));
  receive(1, {.kind = Kind::kEcho, .session = SessionId(2), .number = 47});
  return {{"seed_resumed", out.take()}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_flow", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_flow
