#pragma once

// The frames of flow control, which travel between the protocol's messages. In the encodings of
// base/bytes.h:
//
//   frame := "WGF1" kind session(8) number [time | lane message offset total] body
//
// An echo has the time, and a part or copy the other bracketed fields. A plain frame starts with
// four zero bytes, so the two cannot be confused.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"

namespace waggle {

// In order of priority. Within a lane, messages keep their order. DO NOT CHANGE the numbers.
enum class Lane : std::uint8_t { kControl, kRounds, kOrdered, kBulk };
inline constexpr std::size_t kLanes = 4;

struct FlowFrame {
  // DO NOT CHANGE the numbers.
  enum class Kind : std::uint8_t {
    kOpen,  // begins a session's flow; the body lists the blocks that its sender holds
    kMark,  // asks for an echo
    kEcho,  // everything up to the frame with this number has arrived
    kPart,  // a mark whose body is a part of a message
    kCopy,  // like a part, but the body lists blocks that the receiver holds
  };

  Kind kind = Kind::kMark;
  SessionId session;
  // The bytes sent so far. In an agent's kOpen: an id that it keeps across connections.
  std::uint64_t number = 0;
  Lane lane = Lane::kControl;
  std::uint64_t message = 0;  // tells the parts of different messages apart
  std::size_t offset = 0;
  std::size_t total = 0;
  std::string_view body = {};
  Instant time = {};  // of an echo: when the mark arrived, by the receiver's clock

  [[nodiscard]] bool has_payload() const { return kind == Kind::kPart || kind == Kind::kCopy; }
};

[[nodiscard]] bool is_flow_frame(std::string_view bytes);
[[nodiscard]] std::string encode_flow_frame(const FlowFrame& frame);
// The body refers to `bytes`. REQUIRES: is_flow_frame(). Fails with kRejected.
[[nodiscard]] Result<FlowFrame> decode_flow_frame(std::string_view bytes);

// A message that is sent again in a new session differs in its ids, and its data may have moved.
// It is therefore cut into blocks where its content says, and a block is named by its hash.
struct Block {
  std::size_t offset = 0;
  std::string_view bytes;
  std::string name;
};
inline constexpr std::size_t kBlockNameBytes = 8;

// Leaves out the rest after the last boundary.
[[nodiscard]] std::vector<Block> split_into_blocks(std::string_view bytes);

}  // namespace waggle
