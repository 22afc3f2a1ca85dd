#include "runtime/io/flow/flow_receiver.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace waggle {

std::optional<std::string> FlowReceiver::add(const FlowFrame& frame, Instant now) {
  Incoming& incoming = lanes_[std::to_underlying(frame.lane)];
  if (frame.offset == 0) incoming = {frame.message, frame.total, now, {}};
  const bool continues = frame.message == incoming.message && frame.offset == incoming.bytes.size();
  if (!continues) return std::nullopt;
  // Fewer copies than by doubling, and still in proportion to what the peer has sent.
  incoming.bytes.reserve(std::min<std::size_t>(incoming.total, 8 * frame.body.size()));
  if (!append(frame, incoming.bytes) || incoming.bytes.size() > incoming.total) {
    incoming = {};
    return std::nullopt;
  }
  if (incoming.bytes.size() < incoming.total) return std::nullopt;
  completed_one_ = true;
  return std::exchange(incoming.bytes, {});
}

bool FlowReceiver::append(const FlowFrame& frame, std::string& bytes) {
  if (frame.kind == FlowFrame::Kind::kPart) {
    bytes += frame.body;
    return true;
  }
  for (std::size_t at = 0; at < frame.body.size(); at += kBlockNameBytes) {
    const auto block = blocks_.find(frame.body.substr(at, kBlockNameBytes));
    if (block == blocks_.end()) return false;
    bytes += block->second;
    block_bytes_ -= block->second.size();
    blocks_.erase(block);
  }
  return true;
}

std::string FlowReceiver::reopen() {
  // Blocks that a working session has not used belong to no message any more.
  if (std::exchange(completed_one_, false) || block_bytes_ > limits::kFrameBytes) {
    blocks_.clear();
    block_bytes_ = 0;
  }
  for (const Incoming& incoming : std::exchange(lanes_, {})) {
    for (const Block& block : split_into_blocks(incoming.bytes)) {
      blocks_.emplace(block.name, block.bytes);
      block_bytes_ += block.bytes.size();
    }
  }
  std::string names;
  for (const auto& [name, bytes] : blocks_) names += name;
  return names;
}

const FlowReceiver::Incoming& FlowReceiver::incoming(Lane lane) const {
  return lanes_[std::to_underlying(lane)];
}

std::size_t FlowReceiver::bytes() const {
  std::size_t all = block_bytes_;
  for (const Incoming& incoming : lanes_) all += incoming.bytes.size();
  return all;
}

}  // namespace waggle
