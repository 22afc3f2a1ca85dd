#pragma once

// Carries the sessions of a node's or relay's clients to the owners of their swarms. It passes
// frames on without decoding them, and names the real client in each header, so that the owner
// applies that client's key, access rules and rate limits. It keeps nothing that a client cannot
// send again.
//
// One thread owns it.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "protocol/event.h"
#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/forwarding/link_queue.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/io/sockets/handshake_watch.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

class Forwarder final : public PollSource {
 public:
  struct Destination {
    SwarmId swarm;
    std::string owner;  // the shard's endpoint
    std::uint64_t term = 0;
    friend bool operator==(const Destination&, const Destination&) = default;
  };
  struct Hooks {
    // Whether the swarm is known to be served elsewhere by now.
    std::function<bool(const Destination&)> has_moved;
    // Told of each client that is no longer forwarded, and must say hello again.
    std::function<void(const PeerId&, const Destination&)> on_closed;
    // Sends a reply to a client. This is the only hook that may open or close routes.
    std::function<void(const PeerId&, const Frame&)> on_reply;
    // Sends something that the client ignores.
    std::function<void(const PeerId&)> keep_alive;
    // Only a relay sets these. It learns each answer to a greeting, and why a link has failed.
    std::function<RelayGreeting(const std::string& owner)> greeting{};
    std::function<void(const std::string& owner, const Result<RelayStatus>&)> on_status{};
    bool checks_default_address = false;  // see check_default_coordinator()
  };

  // Borrows the context. `keys` is null without keys.
  Forwarder(const ZmqContext& context, LinkKeysPtr keys, Hooks hooks)
      : context_(context), keys_(std::move(keys)), hooks_(std::move(hooks)) {}
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // Forwards the hello, and all that the client sends after it. `user_id` names its key, if any.
  [[nodiscard]] Status open(const Received& hello, const Frame& frame, const std::string& user_id,
                            const Destination& destination);
  // Returns false if the client is not being forwarded. A frame from another key ends its route.
  [[nodiscard]] bool forward(const PeerId& peer, std::string_view user_id, const Frame& frame,
                             Periodic periodic = Periodic::kNo);
  void on_peer_lost(const PeerId& peer);
  // Delivers replies, and closes the routes that no longer lead to an owner.
  void turn(Instant now);
  // Makes the next turn ask has_moved().
  void check_routes() { next_sweep_ = {}; }
  // Opens a relay's link even without clients, and sends its greeting in the next turn.
  [[nodiscard]] Status greet(const std::string& owner);
  // Reports no clients on a stopping relay's links, so that the owners do not list it as lost.
  void say_goodbye();
  // True if the owner has accepted a relay's link, and has sent something in the last seconds.
  [[nodiscard]] bool responds(const std::string& owner) const;
  // Where the link to that owner leads. Unlike `owner`, it has no host name.
  [[nodiscard]] Endpoint address_of(const std::string& owner) const;

  // Thread-safe.
  [[nodiscard]] std::uint64_t clients() const { return client_count_; }
  [[nodiscard]] std::uint64_t messages() const { return message_count_; }

  void attach(FdWatch* watch) override;
  void spoke(int fd) override;
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override;

 private:
  struct Link {
    HandshakeWatch handshake;  // of a relay; closed after the socket
    Socket socket;
    bool connected = false;
    bool accepted = false;  // it carries clients
    std::optional<Error> failure;
    std::uint64_t clients = 0;
    Frame::ByteCount unsent_bytes = std::make_shared<std::atomic<std::size_t>>();
    LinkBatch batch;  // of a relay
    LinkQueue replies;
    Instant heard;  // or opened
    Instant used;
    Instant next_greeting;
  };
  struct Route {
    PeerId peer;
    std::string user_id;
    Destination destination;
    Link* link = nullptr;
    Frame header;
    Frame held;  // the hello, until the link is accepted
    Frame::ByteCount unsent_bytes = std::make_shared<std::atomic<std::size_t>>();
    bool reply_due = true;
    Instant last_reply;
  };
  struct Denial {
    std::string reason;
    Instant retry;
  };
  using Routes = std::unordered_map<std::uint64_t, Route>;

  [[nodiscard]] bool is_relay() const { return hooks_.greeting != nullptr; }
  [[nodiscard]] Result<Link*> find_or_connect(const std::string& owner);
  void pass_on(Route& route, const Frame& frame, Periodic periodic);
  static void send_batch(Link& link);
  static void take_batch(Link& link, const Frame& batch);
  void send_up(Link& link, Frame header, Frame frame);
  void send_greeting(const std::string& owner, Link& link, std::uint64_t clients);
  void take_replies(const std::string& owner, Link& link, Instant now);
  void deliver_replies(LinkQueue& replies, Instant now);
  void take_status(const std::string& owner, Link& link, const Frame& frame);
  void accept(Link& link);
  void maintain_relay_link(const std::string& owner, Link& link, Instant now);
  void update_state(Link& link, Instant now);
  void sweep(Instant now);
  Routes::iterator close(Routes::iterator route);

  const ZmqContext& context_;
  LinkKeysPtr keys_;
  Hooks hooks_;
  std::map<std::string, Link> links_;      // by the owner's endpoint
  std::map<std::string, Denial> denials_;  // likewise
  Routes routes_;                          // by client number
  std::unordered_map<PeerId, std::uint64_t> numbers_;
  std::uint64_t last_number_ = 0;
  Instant next_sweep_;
  FdWatch* watch_ = nullptr;
  std::atomic<std::uint64_t> client_count_ = 0;
  std::atomic<std::uint64_t> message_count_ = 0;
};

}  // namespace waggle
