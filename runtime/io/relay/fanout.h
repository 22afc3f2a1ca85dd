#pragma once

// A relay's broadcasts. It subscribes once to each swarm that has agents here, and repeats what
// arrives on the relay's own broadcast socket, and to the agents that cannot use that socket.

#include <map>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "runtime/io/forwarding/forwarder.h"
#include "runtime/io/relay/relay.h"
#include "runtime/io/sockets/zmq_coordinator.h"

namespace waggle {

class Fanout final : public PollSource {
 public:
  // Borrows all of them.
  Fanout(const ZmqContext& context, const RelayOptions& options, ZmqCoordinatorTransport& agents)
      : context_(context), options_(options), agents_(agents) {}

  // Notes a new session. Returns the channel to name in its Welcome; empty if there is none.
  [[nodiscard]] std::string join(const PeerId& peer, const SwarmId& swarm, const Endpoint& owner,
                                 const Welcome& welcome);
  void leave(const PeerId& peer, const SwarmId& swarm);
  // Asks the coordinator to attach a session. The request follows the relay's own subscription on
  // one connection, so both legs are live when it arrives.
  void on_subscribed(const Subscribed& subscribed);
  // Starts or stops sending broadcasts over the peer's request socket. Returns true if it now gets
  // them from here; otherwise its request is for the coordinator.
  [[nodiscard]] bool set_copies(const PeerId& peer, const SwarmId& swarm, bool wanted);
  void turn(Instant now);

  void attach(FdWatch* watch) override { watch_ = watch; }  // before the first join()
  void spoke(int fd) override;
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override { return Instant::never(); }

 private:
  struct Feed {
    Socket socket;  // XSUB
    FrameInbox inbox;
    std::string channel;
    StartId start;
    Millis heartbeat;
    Instant works_until;  // unless another broadcast arrives
    bool warned = false;  // since the last broadcast
    Instant used;
    std::unordered_map<PeerId, Nonce> sessions;
    std::unordered_set<PeerId> copied_to;
  };

  void subscribe(Feed& feed, const Endpoint& owner, const Welcome& welcome);
  void unsubscribe(Feed& feed);
  void pump(const SwarmId& swarm, Feed& feed, Instant now);

  const ZmqContext& context_;
  const RelayOptions& options_;
  ZmqCoordinatorTransport& agents_;
  std::map<SwarmId, Feed> feeds_;
  FdWatch* watch_ = nullptr;
};

}  // namespace waggle
