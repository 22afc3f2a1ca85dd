#include "runtime/io/flow/flow_frame.h"

#include <utility>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/limits.h"

namespace waggle {
namespace {

constexpr std::string_view kFlowMagic = "WGF1";

// Both sides must find the same boundaries. DO NOT CHANGE these or block_boundary().
constexpr std::size_t kBlockBytesMin = std::size_t{1} << 10;
constexpr std::size_t kBlockBytesMax = std::size_t{12} << 10;
constexpr int kBoundaryBits = 11;
// A receiver holds one message for each lane, and as much again from earlier sessions.
constexpr std::size_t kBlocksMax = (kLanes + 1) * limits::kFrameBytes / kBlockBytesMin;

// A gear hash, which depends only on the last 64 bytes. Returns 0 if there is no boundary.
std::size_t block_boundary(std::string_view bytes) {
  std::uint64_t hash = 0;
  for (std::size_t size = 1; size <= bytes.size(); ++size) {
    const std::uint64_t byte = static_cast<std::uint8_t>(bytes[size - 1]);
    hash = (hash << 1) + (byte + 1) * 0x9e37'79b9'7f4a'7c15;
    if (size == kBlockBytesMax || (size >= kBlockBytesMin && hash >> (64 - kBoundaryBits) == 0))
      return size;
  }
  return 0;
}

}  // namespace

bool is_flow_frame(std::string_view bytes) {
  return bytes.starts_with(kFlowMagic);
}

std::string encode_flow_frame(const FlowFrame& frame) {
  ByteWriter out(64 + frame.body.size());
  out.raw(kFlowMagic);
  out.u8(std::to_underlying(frame.kind));
  out.fixed64(frame.session.value());
  out.number(frame.number);
  if (frame.kind == FlowFrame::Kind::kEcho)
    out.number(static_cast<std::uint64_t>(frame.time.millis));
  if (frame.has_payload()) {
    out.u8(std::to_underlying(frame.lane));
    out.number(frame.message);
    out.number(frame.offset);
    out.number(frame.total);
  }
  out.raw(frame.body);
  return out.take();
}

Result<FlowFrame> decode_flow_frame(std::string_view bytes) {
  using Kind = FlowFrame::Kind;
  ByteReader in("flow frame", bytes.substr(kFlowMagic.size()));
  FlowFrame frame;
  frame.kind = in.enumerator(Kind::kCopy);
  frame.session = SessionId(in.fixed64());
  if (!frame.session) in.fail("expected a session");
  frame.number = in.number();
  if (frame.kind == Kind::kEcho)
    frame.time = {static_cast<std::int64_t>(in.number(limits::kNumberMax))};
  if (frame.has_payload()) {
    frame.lane = static_cast<Lane>(in.number(kLanes - 1));
    frame.message = in.number();
    frame.offset = in.number(limits::kFrameBytes);
    frame.total = in.number(limits::kFrameBytes);
  }
  if (frame.has_payload() || frame.kind == Kind::kOpen) frame.body = in.take(in.remaining());
  if (frame.kind != Kind::kPart && (frame.body.size() % kBlockNameBytes != 0 ||
                                    frame.body.size() > kBlocksMax * kBlockNameBytes))
    in.fail("expected the names of the blocks that a receiver can hold");
  return in.finish(frame);
}

std::vector<Block> split_into_blocks(std::string_view bytes) {
  std::vector<Block> blocks;
  std::size_t offset = 0;
  while (const std::size_t size = block_boundary(bytes.substr(offset))) {
    const std::string_view block = bytes.substr(offset, size);
    ByteWriter name;
    name.fixed64(hash128(block).low);
    blocks.push_back({offset, block, name.take()});
    offset += size;
  }
  return blocks;
}

}  // namespace waggle
