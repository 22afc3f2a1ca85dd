#pragma once

// The coordinator's side of the wire: one ROUTER for everything with one addressee, one XPUB for
// each swarm for what all members may see, and the ports of threads in the same process.
//
//   DEALER frame   --> ROUTER: [id][one frame] --> codec --> Received or Malformed
//   subscription   --> XPUB of a swarm: the nonce's topic --> Subscribed; to everything without a
//                      nonce behind it, from who was attached before: Subscribed without one
//   SendTo         --> ROUTER; through a bounded queue with flow control (runtime/io/flow/)
//   Broadcast      --> XPUB of its swarm; a subscriber that is too far behind loses it or is
//                      disconnected, and pulls a delta later
//
// A message is encoded once for all peers it is sent to in a row; they share its bytes.
//
// With keys, every peer proves one (CURVE, runtime/io/sockets/zap.h) and each frame goes on with
// the identity that it was sent by; what nobody in the table sent is dropped and counted. A swarm's
// broadcast socket lets in only who enters that swarm, and shut_out() makes everybody come in anew.
//
// Without keys, a local endpoint serves only certain users (runtime/io/local_users.h). A broadcast
// socket cannot refuse one subscriber, so it has a random password, which each Welcome hands out.
//
// What arrives waits in an inbox of its peer (runtime/io/sockets/frame_inbox.h). One peer's frames
// fill no turn: of each come at most limits::kFramesOfPeer, so that who sent one doesn't wait for
// all of another's. Connections never take the last descriptors, see
// runtime/io/sockets/connection_guard.h.
//
// Safety: the XPUB socket is the border of a swarm, since any peer of it can read all of it; there
// is no XPUB_MANUAL. Peers are told apart by ROUTER's own ids with a prefix, so that no remote peer
// can take the name of a local one. Routing ids never leave in a message. What is not
// understood is discarded, counted and reported as Malformed.
//
// It also serves clients that relays or other nodes forward (runtime/io/forwarding/link_header.h).
// Each of them is a peer of its own, with its own identity and inbox.
//
// One thread owns it.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/limits.h"
#include "protocol/messages/session.h"
#include "runtime/io/flow/peer_flows.h"
#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/host.h"
#include "runtime/io/local_peers.h"
#include "runtime/io/local_users.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/io/relay/relay_links.h"
#include "runtime/io/sockets/connection_guard.h"
#include "runtime/io/sockets/frame_inbox.h"
#include "runtime/io/sockets/zap.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

struct StateUpdate;

// The topic whose subscription shows that an agent's broadcast leg is live. No frame of ours begins
// with its first byte, so it never matches one.
[[nodiscard]] std::string nonce_topic(Nonce nonce);

class ZmqCoordinatorTransport final : public Transport, public PollSource {
 public:
  struct Options {
    Endpoint listen;  // of parse_listen()
    // Ports for the broadcast sockets of a tcp endpoint; 0: any free port.
    std::uint16_t channel_port_low = 0;
    std::uint16_t channel_port_high = 0;
    LocalPeers* local = nullptr;  // borrowed
    // Null: without CURVE. Else the context has a ZapHandler over `admission`; borrowed.
    SecretKeyPtr key = {};
    const Admission* admission = nullptr;
    int peer_send_messages = 256;  // in ZeroMQ for one peer, before our own queue begins
    int channel_messages = 512;    // in ZeroMQ for one subscriber; beyond, it loses updates
    std::size_t peer_inbox_bytes = limits::kPeerInboxBytes;
    std::size_t peer_queue_bytes = limits::kPeerQueueBytes;
    std::size_t all_queue_bytes = std::size_t{256} << 20;  // beyond, the largest queue is dropped
    bool accepts_links = false;                            // from other nodes of a cluster
    RelayLinks::Options relays = {};
    // Applies without a key, unless other machines can reach `listen`. The context must then have
    // no other transport. Empty: everyone is served.
    std::optional<LocalUsers> users = {};
  };
  // Fails with a text when it can't listen there. Borrows the context.
  [[nodiscard]] static Result<std::unique_ptr<ZmqCoordinatorTransport>> open(
      const ZmqContext& context, const Options& options);
  ~ZmqCoordinatorTransport() override;

  ZmqCoordinatorTransport(const ZmqCoordinatorTransport&) = delete;
  ZmqCoordinatorTransport& operator=(const ZmqCoordinatorTransport&) = delete;

  // Where it listens, with the port that was taken.
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }

  // Closes all connections of a swarm's broadcasts; who may comes in again, and catches up. Empty:
  // of every swarm. Also ends the links of relays whose key was revoked.
  void shut_out(const SwarmId& swarm);

  // Sees each frame of an admitted remote peer first. If it returns true, the frame is not decoded.
  using Diversion = std::function<bool(const PeerId&, const Frame&)>;
  void set_diversion(Diversion diversion) { diversion_ = std::move(diversion); }
  // Like SendTo, for a message that another coordinator has encoded.
  void send_encoded(const PeerId& peer, const Frame& frame);

  // ---- for a relay
  // Takes each remote peer's whole message in place of receive(), with its key and its encoding.
  using Sink =
      std::function<void(const Received&, std::string_view user_id, std::string_view bytes)>;
  void set_sink(Sink sink) { sink_ = std::move(sink); }
  // Like SendTo to a remote peer and Broadcast, where `frame` is the encoded message.
  void send_encoded(const PeerId& peer, const Message& message, const Frame& frame);
  void broadcast_encoded(const SwarmId& swarm, const Frame& frame);
  // What a Welcome says about the swarm's broadcast socket; empty if it is not open.
  [[nodiscard]] std::string channel_of(const SwarmId& swarm) const;

  // ---- Transport
  void receive(std::vector<Event>& events, std::size_t max) override;
  [[nodiscard]] bool take_in() override;
  void send(const Send& send) override;

  // ---- PollSource
  void attach(FdWatch* watch) override;
  void spoke(int fd) override;
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override {
    return std::min({next_retry_, flows_.next_retry(), relays_.next_retry()});
  }

  struct Counters : PeerFlows::Counters {
    std::uint64_t frames_in = 0;
    std::uint64_t bytes_in = 0;
    std::uint64_t frames_out = 0;  // to one peer
    std::uint64_t bytes_out = 0;
    std::uint64_t broadcasts = 0;  // each counted once, however many read it
    std::uint64_t broadcast_bytes = 0;
    std::uint64_t encoded = 0;
    std::uint64_t nobody = 0;     // of no authorized key or allowed user, dropped
    std::uint64_t malformed = 0;  // refused by the codec
    std::uint64_t multipart = 0;  // messages of more than one frame, discarded
    std::uint64_t upstream = 0;   // messages on a broadcast socket that are no subscription
    std::uint64_t subscriptions = 0;
    std::uint64_t ignored = 0;     // frames of peers over their limits, thrown away unread
    std::uint64_t overflowed = 0;  // frames of peers that had too many waiting
    std::uint64_t peers_lost = 0;
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] ConnectionGuard::Counters connections() const { return guard_->counters(); }
  [[nodiscard]] const RelayLinks& relays() const { return relays_; }
  // The swarms whose broadcast socket cannot be opened, and why.
  [[nodiscard]] const std::map<SwarmId, std::string>& channel_errors() const {
    return channel_errors_;
  }

 private:
  static constexpr Millis kRetryInterval{5};
  struct Channel {
    Socket socket;
    std::string text;
    std::string password;                   // empty: it needs none
    bool nonce_awaited = false;             // behind the newest subscription to everything
    std::optional<std::string> bind_again;  // after shut_out(), until it listens again
    int bind_tries = 0;
    // Of the large broadcasts that some subscriber has not been sent yet.
    std::shared_ptr<std::atomic<std::size_t>> unsent_bytes =
        std::make_shared<std::atomic<std::size_t>>();
  };
  struct Inbox {
    FrameInbox frames;
    std::uint64_t overflowed = 0;
    std::optional<LinkHeader> forwarded;
    Periodic last = Periodic::kNo;
  };

  ZmqCoordinatorTransport(const ZmqContext& context, const Options& options,
                          std::unique_ptr<ConnectionGuard> guard, Socket router);

  [[nodiscard]] bool worth_a_look(const Socket& socket) const;
  [[nodiscard]] bool admits(const Frame& frame, IdentityPtr& who);
  [[nodiscard]] bool admits_user(std::string_view routing_id, const Frame& frame, bool more);
  void take_router();
  [[nodiscard]] bool take_forwarded(std::string_view routing_id, const Frame& header);
  [[nodiscard]] bool take_batch(std::string_view routing_id, const Frame& header);
  void put_forwarded(PeerId peer, Frame frame, LinkHeader sender, Periodic periodic);
  void put(PeerId peer, Frame frame, std::optional<LinkHeader> forwarded, Periodic periodic);
  void take_channel(const SwarmId& swarm, Channel& channel);
  void give(std::vector<Event>& events, std::size_t max);
  // These return the size of the message that they have decoded.
  std::size_t give_frame(const PeerId& peer, Inbox& inbox, std::vector<Event>& events);
  std::size_t give_message(const PeerId& peer, const Frame& frame, std::string_view bytes,
                           IdentityPtr who, std::vector<Event>& events);
  std::size_t give_flow_frame(const PeerId& peer, const Frame& frame, IdentityPtr who,
                              std::vector<Event>& events);
  // Drops the frame, and answers it if it is a hello.
  void refuse(const PeerId& peer, const Frame& frame, Refused refusal);

  void send_to(const SendTo& send);
  [[nodiscard]] MessagePtr with_channel_password(const MessagePtr& message) const;
  void send_notice(const PeerId& peer, const StateUpdate& update);
  void broadcast(const Broadcast& send);
  void open_channel(const OpenChannel& send);
  void close_channel(const SwarmId& swarm);
  void drop_peer(const PeerId& peer);
  void ignore(const IgnorePeer& ignore);
  [[nodiscard]] bool ignores(const PeerId& peer);

  [[nodiscard]] Result<Socket> bind_channel(const SwarmId& swarm, const std::string& wanted,
                                            const std::string& password);
  [[nodiscard]] Status bind_to_free_port(Socket& socket, const SwarmId& swarm,
                                         const std::string& wanted) const;
  // 0, EAGAIN or EHOSTUNREACH.
  [[nodiscard]] int send_frame(const PeerId& peer, Frame frame);
  void retry();
  [[nodiscard]] bool bind_again();  // true: some wait for their address
  void report_disconnected();
  void lose(const PeerId& peer);
  // Null: it is too large for a frame, and counted as dropped.
  [[nodiscard]] const Frame* encoded(const MessagePtr& message);

  const ZmqContext& context_;
  const Options options_;
  const bool checks_users_;
  std::unordered_set<std::uint64_t> admitted_;  // handshakes of allowed users; a cache
  std::unique_ptr<ConnectionGuard> guard_;      // outlives the sockets
  Socket router_;
  Endpoint endpoint_;
  FdWatch* watch_ = nullptr;
  Diversion diversion_;
  Sink sink_;
  RelayLinks relays_;

  std::map<SwarmId, Channel> channels_;
  // Channels by descriptor: all, and those that were used or signalled since they were last quiet.
  std::map<int, std::map<SwarmId, Channel>::iterator> channel_fds_;
  std::set<int> awake_channels_;
  std::map<SwarmId, std::string> channel_errors_;
  std::deque<Event> own_;  // Subscribed, ChannelOpened, ChannelFailed, PeerLost, Malformed
  std::unordered_map<PeerId, Inbox> inboxes_;
  std::size_t inbox_bytes_ = 0;  // their footprints
  std::deque<PeerId> in_line_;   // whose inbox it is the turn of; of some that was cleared too
  Counters counters_;
  PeerFlows flows_;
  std::unordered_set<PeerId> disconnected_;      // not yet reported as lost
  std::unordered_set<PeerId> lost_;              // reported, and not heard of since
  std::unordered_map<PeerId, Instant> ignored_;  // until then
  Instant next_retry_ = Instant::never();        // of bind_again()

  MessagePtr encoded_message_;
  Frame encoded_frame_;
  bool encoded_fits_ = false;
};

}  // namespace waggle
