#pragma once

// Both directions of one connection's flow control. ZeroMQ delivers only whole messages, so without
// it a large one would look like silence on a slow link, and hold up the heartbeats behind it.

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/event.h"
#include "runtime/io/flow/flow_receiver.h"
#include "runtime/io/flow/flow_sender.h"

namespace waggle {

struct Flow {
  struct Arrival {
    std::optional<std::string> message;  // that the frame has completed
    std::optional<SlowTransfer> transfer;
  };

  // Begins a session, and queues the frame that tells the peer.
  void open(SessionId session, std::uint64_t id, bool await_blocks);
  // Ignores the frames of other sessions. Flush the sender afterwards.
  [[nodiscard]] Arrival receive(const FlowFrame& frame, Instant now);

  FlowSender sender;
  FlowReceiver receiver;
};

}  // namespace waggle
