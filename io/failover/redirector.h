#pragma once

// The public endpoint of a cluster node. It answers each hello with the address of the shard that
// serves the swarm. It has its own thread, so it keeps answering while shards are busy or stalled.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "io/zmq_coordinator.h"

namespace waggle {

struct SwarmLocation {
  std::string owner;               // endpoint of the shard; empty if it is unknown or not serving
  std::uint64_t term = 0;          // increases with each new owner of the swarm
  std::vector<std::string> nodes;  // public endpoints of the nodes, including this one
  std::string reason;              // shown to users if there is no owner
};

class Redirector {
 public:
  // Runs on the redirector's thread and must not block. It returns nothing while a lookup is in
  // progress, and is then called again every few milliseconds for up to a second.
  using Locate = std::function<std::optional<SwarmLocation>(const SwarmId&)>;

  // Starts serving on `transport`, which authenticates peers if it has a key.
  Redirector(std::unique_ptr<ZmqCoordinatorTransport> transport, Locate locate);

 private:
  struct Lookup {
    SwarmId swarm;
    Instant deadline;
  };

  void run(const std::stop_token& stop);
  void handle(const Received& received);
  // Returns false if the lookup is still in progress.
  bool answer(const PeerId& peer, const Lookup& lookup);
  void reply(const PeerId& peer, Message message);

  std::unique_ptr<ZmqCoordinatorTransport> transport_;
  Locate locate_;
  std::unordered_map<PeerId, Lookup> pending_;
  std::jthread thread_;
};

}  // namespace waggle
