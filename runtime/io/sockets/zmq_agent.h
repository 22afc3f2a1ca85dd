#pragma once

// An agent's side of the wire: a DEALER to its coordinator and, once joined, a SUB to its swarm's
// broadcasts.
//
//   SendUp      --> DEALER; not connected or full: dropped and counted, the core sends again. Only
//                   the newest Hello is kept and leaves when the connection is there. Within a
//                   session it passes through flow control (runtime/io/flow/flow.h).
//   JoinChannel --> a new SUB that subscribes everything, then the nonce's topic. In this order, so
//                   when the coordinator reads the nonce the rest is subscribed. Once it is
//                   attached the nonce is given up: for each subscriber that goes, libzmq walks
//                   through all topics of all the others.
//   Redial      --> a new DEALER
//   a reconnect --> the core receives ConnectionChanged, unless a hello has left since
//   a redirect  --> a new DEALER to the owner. The core then receives a Refused that names the
//                   owner, and says hello again. See runtime/io/failover/owner_locator.h.
//   no way to it --> a new DEALER to a node that forwards; broadcasts then come by the DEALER too
//
// Safety: the DEALER takes no routing id of its own and queues nothing for a coordinator that it
// does not reach, so what was meant for one coordinator never reaches the next.
//
// Many agents may share one ZmqContext and one thread. One thread owns a transport.

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "runtime/io/failover/node_probes.h"
#include "runtime/io/failover/owner_locator.h"
#include "runtime/io/flow/flow.h"
#include "runtime/io/host.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/io/sockets/broadcast_cache.h"
#include "runtime/io/sockets/frame_inbox.h"
#include "runtime/io/sockets/handshake_watch.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

class ZmqAgentTransport final : public Transport, public PollSource {
 public:
  struct Options {
    Endpoint coordinator;   // of parse_dial()
    LinkKeysPtr keys = {};  // null: without CURVE
    // Says why a connection does not come about, and whether it is busy(); costs two inner sockets.
    bool explain = false;
    int send_messages = 1000;  // in ZeroMQ, on their way to the coordinator
    // Taken in while the agent is busy; beyond, answers are lost and asked for again, updates are
    // lost and pulled.
    std::size_t inbox_bytes = std::size_t{32} << 20;
    // Of all agents of the thread; borrowed, outlives the transport. Null: decodes for itself.
    BroadcastCache* broadcasts = nullptr;
    std::vector<Endpoint> other_nodes = {};  // asked if `coordinator` does not answer
    // The user gave no address. Without keys, nothing then passes in either direction until the
    // connection has passed check_default_coordinator().
    bool default_address = false;
  };
  // Fails when there are no more sockets; never because nobody listens there. Borrows the context.
  [[nodiscard]] static Result<std::unique_ptr<ZmqAgentTransport>> open(const ZmqContext& context,
                                                                       const Options& options);
  ~ZmqAgentTransport() override;

  ZmqAgentTransport(const ZmqAgentTransport&) = delete;
  ZmqAgentTransport& operator=(const ZmqAgentTransport&) = delete;

  // For good: what was sent leaves still, nothing is sent or received any more. On the thread that
  // turns the transport, where that one shares `broadcasts`.
  void hang_up();

  // ---- Transport
  void receive(std::vector<Event>& events, std::size_t max) override;
  [[nodiscard]] bool take_in() override;
  void send(const Send& send) override;

  // ---- PollSource
  void attach(FdWatch* watch) override;
  void spoke(int fd) override;
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override;

  // Something is on its way to the coordinator, or from it.
  [[nodiscard]] bool busy() const { return flow_.sender.busy() || handshake_.busy(); }
  [[nodiscard]] bool connected() const { return connection_ == Connection::kUp; }

  struct Counters {
    std::uint64_t frames_in = 0;
    std::uint64_t bytes_in = 0;
    std::uint64_t broadcasts_in = 0;
    std::uint64_t broadcast_bytes_in = 0;
    std::uint64_t frames_out = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t malformed = 0;
    std::uint64_t multipart = 0;
    std::uint64_t dropped = 0;     // not connected, or the coordinator does not keep up
    std::uint64_t overflowed = 0;  // taken in, and thrown away for want of room
    std::uint64_t redials = 0;
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  enum class Connection : std::uint8_t { kNew, kUp, kLost };  // a full queue also counts as lost

  ZmqAgentTransport(const ZmqContext& context, const Options& options);

  [[nodiscard]] Status dial();
  Connection note_connected();  // returns the earlier state
  void check_name();
  void explain_failures();
  [[nodiscard]] bool checks_coordinator() const;
  [[nodiscard]] bool needs_check();
  [[nodiscard]] bool passes_check();
  [[nodiscard]] bool worth_a_look(const Socket& socket) const;
  void take_from(Socket& socket, FrameInbox& inbox);
  void give_from(FrameInbox& inbox, bool broadcast, std::vector<Event>& events, std::size_t max);
  [[nodiscard]] Result<MessagePtr> message_of(const Frame& frame, bool broadcast);
  void give_message(Result<MessagePtr> message, bool broadcast, std::vector<Event>& events);
  void give_flow_frame(const Frame& frame, std::vector<Event>& events);
  void send_up(const SendUp& up);
  void send_hello(const SendUp& up);
  [[nodiscard]] bool write(const Frame& frame);
  void flush_flow();
  void flush_hello();
  void join(const JoinChannel& channel);
  void leave();
  void give_up_nonce(const Message& message);
  void redial();
  void search_for_owner();
  void check_path(Instant now);
  void ping(Instant now);
  void on_probe(const NodeProbes::Reply& reply, Instant now);
  [[nodiscard]] MessagePtr route(MessagePtr message);
  [[nodiscard]] MessagePtr move_to_owner();
  void report(Code code, std::string text);

  const ZmqContext& context_;
  const Options options_;
  OwnerLocator locator_;
  NodeProbes probes_;
  Instant next_outage_report_;
  Socket dealer_;
  Connection connection_ = Connection::kNew;
  Instant down_since_;
  Millis connecting_took_;
  HandshakeWatch handshake_;  // of dealer_, and closed after it
  FrameInbox answers_;
  Socket sub_;
  FrameInbox broadcasts_;
  Nonce nonce_;                           // that sub_ subscribes; 0: none
  std::pair<SessionId, Nonce> welcomed_;  // of the newest welcome
  FdWatch* watch_ = nullptr;

  MessagePtr hello_;                          // waits for the connection
  Instant hello_sent_at_ = Instant::never();  // on this connection, until it is answered
  SessionId pinged_in_;                       // 0 unless a ping was sent after the last message
  Flow flow_;
  const std::uint64_t flow_id_;
  bool flow_blocked_ = false;    // by a full or lost connection
  bool upload_was_cut_ = false;  // by the end of the previous session
  std::deque<Event> own_;
  Counters counters_;
};

}  // namespace waggle
