#pragma once

// Makes a client write under a chosen id instead of a random one. The coordinator stores each
// writer's outcomes with its commits, so a later client that repeats a sequence number gets the
// stored outcome and applies nothing, even after a crash.

#include <memory>
#include <vector>

#include "client/message_port.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

struct StableWriter {
  AgentId client;
  Incarnation process;  // identifies the holder of claims
  // Of the next write. The port advances `seq` when a write is decided.
  Incarnation incarnation{};
  Seq seq{1};
  bool keeps_outcomes = true;  // if false, only the last one stays stored
  // The client's incarnations and their last writes, as of the last delta that was received.
  std::vector<OwnThrough> stored{};
};

// The port borrows `writer`.
[[nodiscard]] std::unique_ptr<MessagePort> with_stable_writer(std::unique_ptr<MessagePort> port,
                                                              StableWriter& writer);

}  // namespace waggle::gateway::http
