#pragma once

// Carries the sessions of a node's clients to the owners of their swarms. It passes frames on
// without decoding them, and names the real client in each header, so that the owner applies that
// client's key, access rules and rate limits. It keeps nothing that a client cannot send again.
//
// One thread owns it.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <unordered_map>

#include "runtime/io/sockets/zmq_coordinator.h"

namespace waggle {

class Forwarder final : public PollSource {
 public:
  struct Destination {
    SwarmId swarm;
    std::string owner;  // the shard's endpoint
    std::uint64_t term = 0;
  };
  // Whether the swarm is known to be served elsewhere by now.
  using HasMoved = std::function<bool(const Destination&)>;
  // Told of each client that is no longer forwarded, and must say hello again.
  using OnClosed = std::function<void(const PeerId&, const Destination&)>;

  // Borrows the context and the transport. `key` is the coordinator key, or null without keys.
  Forwarder(const ZmqContext& context, ZmqCoordinatorTransport& clients, const SecretKeyPtr& key,
            HasMoved has_moved, OnClosed on_closed);
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // Forwards the hello, and all that the client sends after it. `user_id` names its key, if any.
  [[nodiscard]] Status open(const Received& hello, const std::string& user_id,
                            const Destination& destination);
  // Returns false if the client is not being forwarded. A frame from another key ends its route.
  [[nodiscard]] bool forward(const PeerId& peer, const Frame& frame);
  void on_peer_lost(const PeerId& peer);
  // Delivers replies, and closes the routes that no longer lead to an owner.
  void turn(Instant now);

  // Thread-safe.
  [[nodiscard]] std::uint64_t clients() const { return client_count_; }
  [[nodiscard]] std::uint64_t messages() const { return message_count_; }

  void attach(FdWatch* watch) override;
  void spoke(int fd) override;
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override;

 private:
  struct Link {
    Socket socket;
    bool connected = false;
    bool failed = false;
    Instant opened;
    Instant used;
  };
  struct Route {
    PeerId peer;
    std::string user_id;
    Destination destination;
    Link* link = nullptr;
    Frame header;
    Frame held;  // the hello, until the link is connected
    bool reply_due = true;
    Instant last_reply;
  };
  using Routes = std::unordered_map<std::uint64_t, Route>;

  [[nodiscard]] Result<Link*> find_or_connect(const std::string& owner);
  void pass_on(Route& route, const Frame& frame);
  void send_up(Link& link, Frame header, Frame frame);
  void deliver_replies(Link& link, Instant now);
  void update_state(Link& link, Instant now);
  void sweep(Instant now);
  Routes::iterator close(Routes::iterator route);

  const ZmqContext& context_;
  ZmqCoordinatorTransport& clients_;
  LinkKeysPtr keys_;
  HasMoved has_moved_;
  OnClosed on_closed_;
  std::map<std::string, Link> links_;  // by the owner's endpoint
  Routes routes_;                      // by client number
  std::unordered_map<PeerId, std::uint64_t> numbers_;
  std::uint64_t last_number_ = 0;
  Instant next_sweep_;
  FdWatch* watch_ = nullptr;
  std::atomic<std::uint64_t> client_count_ = 0;
  std::atomic<std::uint64_t> message_count_ = 0;
};

}  // namespace waggle
