#pragma once

// The public endpoint of a cluster node. It answers each hello with the address of the shard that
// serves the swarm, or forwards the session if the client asks for that or is in this process. It
// has its own thread, so it keeps answering while shards are busy or stalled.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "runtime/io/forwarding/forwarder.h"
#include "runtime/io/sockets/zmq_coordinator.h"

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

  // Starts serving on `transport`, which authenticates peers if it has the key `key`. Borrows the
  // context.
  Redirector(const ZmqContext& context, std::unique_ptr<ZmqCoordinatorTransport> transport,
             const SecretKeyPtr& key, Locate locate);

  // For its counters.
  [[nodiscard]] const Forwarder& forwarder() const { return forwarder_; }

 private:
  struct Lookup {
    Received hello;
    std::string user_id;
    Instant deadline;
  };

  void run(const std::stop_token& stop);
  void handle(const Received& received);
  // Returns false if the lookup is still in progress.
  bool answer(const Lookup& lookup);
  [[nodiscard]] bool has_moved(const Forwarder::Destination& destination) const;
  void turn_away(const PeerId& peer, const Forwarder::Destination& destination);
  void reply(const PeerId& peer, Message message);

  std::unique_ptr<ZmqCoordinatorTransport> transport_;
  Locate locate_;
  Forwarder forwarder_;
  std::unordered_map<PeerId, Lookup> pending_;
  std::unordered_map<PeerId, std::string> user_ids_;  // of the messages being handled
  std::jthread thread_;
};

}  // namespace waggle
