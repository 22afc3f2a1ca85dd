#pragma once

// An agent's session with its coordinator: joining, heartbeats, and what the welcome said.
//
//   joining --welcome--> welcomed --attached--> attached --silence, no_session--> joining
//      \--refused permanently, fenced, left--> ended
//
// Requests and broadcasts use separate sockets, and each is checked for silence on its own.

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "agent/following/replica.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "protocol/calls/link.h"

namespace waggle::agent_core {

class SessionLink final : public Component {
 public:
  // A zero token is replaced by a new one.
  SessionLink(Step& step, const Replica& replica, const Outbox& outbox, const Token& token);

  [[nodiscard]] Link state() const { return state_; }
  [[nodiscard]] bool ended() const { return state_ == Link::kEnded; }
  // What a call fails with once the agent has ended.
  [[nodiscard]] const Error& ended_error() const { return ended_error_; }
  [[nodiscard]] SessionId session() const { return session_; }  // 0: none
  [[nodiscard]] bool welcomed() const { return static_cast<bool>(session_); }
  [[nodiscard]] bool attached() const { return attached_; }
  // The most recent welcome, which outlasts its session.
  [[nodiscard]] const Welcome& welcome() const { return welcome_; }
  [[nodiscard]] Epoch epoch() const { return welcome_.epoch; }
  // The last revision of an earlier epoch that the current history includes; 0 if it is unknown.
  [[nodiscard]] Revision end_of(Epoch earlier) const;
  // The newest revision that the current history shares with the one that led to this cursor.
  [[nodiscard]] Revision shared_with(const Cursor& cursor) const;
  // False if the coordinator's store cannot be the one that had this epoch, nor a copy of it.
  [[nodiscard]] bool may_descend_from(Epoch earlier) const;
  // True if the agent fetches changes instead of receiving broadcasts.
  [[nodiscard]] bool polls() const;
  [[nodiscard]] Millis heartbeat() const { return Millis{heartbeat_millis_}; }
  [[nodiscard]] Status check_can_write() const;

  // The highest revision that the coordinator has mentioned.
  [[nodiscard]] Revision head() const { return head_; }
  void note_head(Revision head) { head_ = std::max(head_, head); }
  void reset_head(Revision head) { head_ = head; }

  void send(MessagePtr message, SendOrder order = SendOrder::kByKind);
  // Notifies the application of the link's state.
  void report(Link state, Code code, std::string text, bool current = false);
  void report_delay(const Outcome& outcome);
  void rejoin(Code code, std::string why);
  // Tells the coordinator, if it can be told, that a request no longer waits.
  void withdraw(RequestId request);
  void leave(Parting parting);
  // Makes the first heartbeat of the session leave now, so that listings show the new cursor.
  void hasten_first_heartbeat();
  // Moves the next attempt to join.
  void join_at(Instant at) { hello_at_ = at; }
  void join_now() { hello_at_ = std::min(hello_at_, step_.now()); }

  // Call this before each event. It rejoins if the process was suspended.
  void check_suspension();
  // True if the message is a broadcast that was relayed over the request socket.
  [[nodiscard]] bool accept_relayed(const Message& message);
  void note_request_socket_alive() { heard_ = step_.now(); }
  void note_broadcast_socket_alive() { channel_works_ = on_channel_; }
  // False if there is no session, or the broadcast shows that the coordinator has restarted.
  [[nodiscard]] bool accept_broadcast(StartId start, BroadcastNo number);

  void handle(const Welcome& welcome);
  void handle(const Refused& refused);
  // `current`: the replica already holds the head. Returns false if the session was attached
  // before.
  bool handle(const Attached& attached, bool current);
  // Returns false if the session was given up.
  bool handle(const HeartbeatAck& ack);
  // When it sent the latest heartbeat, or before that the latest hello.
  [[nodiscard]] Instant asked_at() const { return asked_at_; }
  // An instant that is not later than the heartbeat that this answers.
  [[nodiscard]] Instant asked_at(const HeartbeatAck& ack) const {
    return ack.number == heartbeat_number_ ? asked_at_ : asked_at_ + Millis{-kLongestWait.count};
  }
  void handle(const ConnectionChanged& connection);
  void handle(const SlowTransfer& transfer);
  void handle(const NoSession& gone);
  void handle(const Fenced& fenced);
  void handle(const Malformed& malformed);
  // Returns false if a rate limit only postponed the request.
  bool handle(const ErrorReply& error);

  void start() override;
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;

 private:
  static constexpr std::int64_t kHelloMillis = 1'000;
  static constexpr std::int64_t kAttachMillis = 2'000;

  [[nodiscard]] Instant offline_at() const;
  void send_hello();
  void send_heartbeat(std::vector<Incarnation> writers);
  void store_identity();
  [[nodiscard]] bool accept_store(const Welcome& welcome);
  void request_relay();
  void note_round_trip(Millis took);
  void join_channel();
  void leave_channel();
  void drop_session();
  void end(Code code, const std::string& why);
  void tick_joining();
  void tick_session();
  [[nodiscard]] bool silent_for(int heartbeats) const;

  Step& step_;
  const Replica& replica_;
  const Outbox& outbox_;
  Token token_;
  const bool token_stored_;

  Link state_ = Link::kJoining;
  Error ended_error_{Code::kUnavailable, "the agent has left the swarm"};
  SessionId session_;
  SessionId previous_session_;
  Welcome welcome_;
  Revision head_;
  bool attached_ = false;
  bool relay_requested_ = false;  // in the latest session
  bool on_channel_ = false;       // it has a broadcast socket
  bool channel_works_ = false;    // the broadcast socket delivered in that session
  // What speaks for and against the broadcast socket. Only the count outlasts a session.
  bool throttled_ = false;
  bool quick_ack_seen_ = false;
  int slow_acks_ = 0;
  Instant asked_at_;
  BroadcastNo broadcast_;
  BroadcastNo broadcast_at_ack_;
  int acks_behind_ = 0;  // consecutive acknowledgements that showed missing broadcasts
  std::uint64_t heartbeat_number_ = 0;
  std::int64_t heartbeat_millis_;
  Instant heard_;  // on the request socket
  Instant stepped_;
  Instant next_beat_;
  Instant hello_at_;
  Instant attach_by_ = Instant::never();
  bool disconnected_ = false;            // since the coordinator last confirmed the session
  Instant leave_by_ = Instant::never();  // set while it rejoins only to say goodbye
  Parting parting_ = Parting::kGoodbye;
  // Both back off until the agent is attached.
  std::int64_t hello_millis_ = kHelloMillis;
  std::int64_t attach_millis_ = kAttachMillis;
  std::string last_error_;  // reported with the next loss of the session
};

}  // namespace waggle::agent_core
