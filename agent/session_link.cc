#include "agent/session_link.h"

#include <utility>

#include <fmt/format.h>

#include "protocol/messages/ephemeral.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/messages/updates.h"
#include "protocol/storage/epoch_family.h"

namespace waggle::agent_core {
namespace {

constexpr std::int64_t kGoodbyeMillis = 400;
constexpr std::int64_t kHelloMillisMax = 8'000;
constexpr std::int64_t kAttachMillisMax = 60'000;
constexpr std::int64_t kForeignProtocolMillis = 5'000;
constexpr std::int64_t kUnusableCoordinatorMillis = 3'000;
constexpr std::int64_t kRelayAfterMillis = 1'000;
constexpr Millis kTooSlowForBroadcasts{2'000};  // for one message
constexpr Millis kDistantRoundTrip{200};
constexpr int kDistantAcks = 2;  // one may only show a busy coordinator
constexpr int kSilentBeats = 3;
constexpr int kLeaseBeats = 9;

bool is_broadcast(const Message& message) {
  if (const auto* request = get_if<StateRequest>(&message))
    return static_cast<bool>(request->broadcast);
  return is_one_of<StateUpdate, EphemeralUpdate, Heartbeat>(message);
}

// A restored snapshot may be older than the epoch, and then shows only as a change of family.
bool may_be_restored(const Welcome& welcome, Epoch earlier) {
  return same_family(earlier, welcome.epoch) ||
         std::ranges::any_of(welcome.lineage, [&](const EpochEnd& end) {
           return !same_family(end.epoch, welcome.epoch);
         });
}

}  // namespace

SessionLink::SessionLink(Step& step, const Replica& replica, const Outbox& outbox,
                         const Token& token)
    : step_(step),
      replica_(replica),
      outbox_(outbox),
      token_(token),
      token_stored_(token != Token{}),
      heartbeat_millis_(step.options().heartbeat_millis) {
  if (!token_stored_)
    for (auto& byte : token_) byte = static_cast<std::uint8_t>(step_.random().below(256));
}

bool SessionLink::polls() const {
  return step_.options().partial || step_.options().interval;
}

Revision SessionLink::end_of(Epoch earlier) const {
  if (earlier == epoch()) return kSeenEverything;
  const auto end = std::ranges::find(welcome_.lineage, earlier, &EpochEnd::epoch);
  return end != welcome_.lineage.end() ? end->last : Revision();
}

Revision SessionLink::shared_with(const Cursor& cursor) const {
  const Lineage& lineage = welcome_.lineage;
  if (cursor.epoch == epoch() || std::ranges::contains(lineage, cursor.epoch, &EpochEnd::epoch))
    return std::min(cursor.revision, end_of(cursor.epoch));
  if (lineage.size() >= kEpochsMax && cursor.revision <= lineage.front().last)
    return cursor.revision;  // the lineage has forgotten it
  // The epoch began after the backup.
  Revision shared;
  for (const EpochEnd& end : lineage)
    if (same_family(end.epoch, cursor.epoch) && end.last < cursor.revision) shared = end.last;
  return shared;
}

bool SessionLink::may_descend_from(Epoch earlier) const {
  return welcome_.level > Level::kMemory && may_be_restored(welcome_, earlier);
}

Status SessionLink::check_can_write() const {
  if (ended()) return failed(Code::kUnavailable, "cannot write: " + ended_error_.text);
  const Role role = step_.options().role;
  if (role != Role::kMember)
    return failed(Code::kDenied,
                  fmt::format("the role {} can't write; join as a member", to_text(role)));
  return {};
}

void SessionLink::send(MessagePtr message, SendOrder order) {
  const auto& interval = step_.options().interval;
  const bool compress = interval && welcomed();
  step_.send(SendUp{std::move(message), compress ? interval->compression : Packing::kNone, order});
}

void SessionLink::report(Link state, Code code, std::string text, bool current) {
  state_ = state;
  step_.deliver(LinkChanged{state, code, std::move(text), replica_.cursor(), head_, current});
}

void SessionLink::report_delay(const Outcome& outcome) {
  step_.deliver(LinkChanged{.link = state_,
                            .code = outcome.code,
                            .text = "writes are delayed: " + outcome.text,
                            .cursor = replica_.cursor(),
                            .head = head_,
                            .writes_delayed = true});
}

// ---- joining and leaving -----------------------------------------------------------------------

void SessionLink::start() {
  // Stored before the first hello, so that the agent can reclaim its id after a crash.
  if (!token_stored_) store_identity();
  heard_ = step_.now();
  report(Link::kJoining, Code::kCommitted, {});
  send_hello();
}

void SessionLink::store_identity() {
  step_.rows().emplace_back(IdentityRow{step_.options().swarm, step_.options().agent, token_});
  step_.require_sync();
}

void SessionLink::send_hello() {
  const AgentOptions& options = step_.options();
  Hello hello;
  hello.swarm = options.swarm;
  hello.agent = options.agent;
  hello.role = options.role;
  // Even without a state, the epoch shows that it returns, so that a deleted swarm stays deleted.
  hello.cursor = replica_.holds_state() ? replica_.cursor() : Cursor{epoch(), {}};
  hello.token = token_;
  hello.user = options.user;
  hello.device = options.device;
  hello.resumes = options.resumes;
  // Programs behind a server keep copies from its change events, so those need the whole values.
  hello.options = {.holds_stubs = !options.remote_application || !options.partial,
                   .broadcast_results = !polls(),
                   .assigned_name = options.assigned_name,
                   .stored_outbox = options.stored,
                   .interval = options.interval.has_value(),
                   .run = options.run};
  if (options.interval)
    hello.options.compression = options.interval->compression == Packing::kAuto
                                    ? Packing::kZstd
                                    : options.interval->compression;
  hello.incarnations = outbox_.incarnations();
  std::erase(hello.incarnations, step_.process());
  hello.incarnations.push_back(step_.process());
  send(make_message(std::move(hello)));
  step_.count("hellos");
  asked_at_ = step_.now();
  hello_at_ = step_.in_about(hello_millis_);
  hello_millis_ = std::min(hello_millis_ * 2, kHelloMillisMax);
}

void SessionLink::drop_session() {
  if (session_) previous_session_ = std::exchange(session_, {});
  attached_ = false;
  attach_by_ = Instant::never();
  step_.notify(&Component::on_session_lost);
  step_.send(LeaveChannel{});
}

void SessionLink::rejoin(Code code, std::string why) {
  step_.count("rejoins");
  drop_session();
  if (!last_error_.empty()) why += "; previous error: " + std::exchange(last_error_, {});
  if (state_ != Link::kJoining) report(Link::kLost, code, std::move(why));
  send_hello();
}

void SessionLink::end(Code code, const std::string& why) {
  drop_session();
  if (code != Code::kCommitted) ended_error_.text += ": " + why;
  report(Link::kEnded, code, why);
  const Error left{Code::kUnavailable, "the agent left the swarm before the request completed"};
  step_.notify(&Component::on_ended, code == Code::kCommitted ? left : Error{code, why});
}

void SessionLink::withdraw(RequestId request) {
  if (request && attached()) send(make_message(Withdraw{session(), request}));
}

// The last heartbeat confirms the outcomes received. If it lists no incarnation, the coordinator
// forgets this agent's sequence numbers.
void SessionLink::leave(Parting parting) {
  if (ended() || leave_by_ != Instant::never()) return;
  // A coordinator that has just restarted or taken over awaits this member, and ignores its old
  // session.
  const bool between_sessions = disconnected_ || (previous_session_ && !welcomed());
  if (between_sessions && step_.options().role == Role::kMember) {
    leave_by_ = step_.in(kGoodbyeMillis);
    parting_ = parting;
    drop_session();
    step_.send(Redial{});
    return send_hello();
  }
  if (welcomed()) {
    const bool all_answered = outbox_.unanswered() == 0;
    // Outbox rows were updated without a sync. They must not reappear and be sent again.
    if (all_answered && outbox_.last()) store_identity();
    send_heartbeat(all_answered ? std::vector<Incarnation>{} : outbox_.incarnations());
    send(make_message(Bye{session_, parting}));
  }
  end(Code::kCommitted, "left");
}

void SessionLink::handle(const Welcome& welcome) {
  if (welcomed()) return step_.count("ignored_second_welcome");
  // That session has already numbered heartbeats and ephemeral writes.
  if (welcome.session == previous_session_) return step_.count("ignored_old_welcome");
  if (leave_by_ != Instant::never()) {
    send(make_message(Bye{welcome.session, parting_}));
    return end(Code::kCommitted, "left");
  }
  if (!accept_store(welcome)) return;
  session_ = welcome.session;
  disconnected_ = false;
  welcome_ = welcome;
  head_ = welcome.head;
  broadcast_ = {};
  broadcast_at_ack_ = {};
  acks_behind_ = 0;
  heartbeat_number_ = 0;
  if (welcome.heartbeat_millis > 0)
    heartbeat_millis_ = std::min(welcome.heartbeat_millis, kLongestWait.count);
  next_beat_ = step_.in(heartbeat_millis_);
  last_error_.clear();
  step_.notify(&Component::on_welcome, welcome);
  on_channel_ = throttled_ = quick_ack_seen_ = false;
  if (slow_acks_ < kDistantAcks) join_channel();
  attach_by_ = step_.in(kRelayAfterMillis);
  const bool relayed_before = relay_requested_ && !channel_works_;
  relay_requested_ = channel_works_ = false;
  if (!on_channel_ || relayed_before) request_relay();
}

// An empty store at the usual address is more often a mistake than a decision. The stored replica
// may be the only other copy, and queued writes would go to the wrong store.
bool SessionLink::accept_store(const Welcome& welcome) {
  const Epoch held = replica_.cursor().epoch;
  const Level source = replica_.source_level();
  const bool related =
      held == welcome.epoch || std::ranges::count(welcome.lineage, held, &EpochEnd::epoch) > 0;
  if (!held || related || source == Level::kMemory || (replica_.keys() == 0 && outbox_.empty()))
    return true;
  const bool was_durable = source != Level::kNone || welcome.level > Level::kMemory;
  const bool restored = may_be_restored(welcome, held);
  if (!was_durable || restored || !step_.options().stored || step_.options().accept_new_store) {
    step_.deliver(Alarm{fmt::format(
        "the coordinator's store does not contain this agent's history; replacing the replica "
        "({} keys) with the coordinator's state",
        replica_.keys())});
    return true;
  }
  step_.count("unrelated_stores");
  send(make_message(Bye{welcome.session}));
  constexpr const char* kWhy =
      "the coordinator has a new store that is unrelated to this agent's data, so the agent stays "
      "offline; check the coordinator's --data, or pass --accept-new-store to discard the replica";
  if (std::exchange(last_error_, kWhy) != kWhy) report(Link::kLost, Code::kUnavailable, kWhy);
  hello_at_ = step_.in_about(kUnusableCoordinatorMillis);
  return false;
}

// Attaches over the request socket. A full replica keeps trying the broadcast socket.
void SessionLink::request_relay() {
  // If a whole swarm reconnects at once, giving up early only delays the others.
  attach_by_ = step_.in(attach_millis_ + step_.random().between(0, attach_millis_ / 2));
  attach_millis_ = std::min(attach_millis_ * 2, kAttachMillisMax);
  relay_requested_ = true;
  if (!polls()) step_.count("relay_requests");
  send(make_message(RelayRequest{session_, polls() ? RelayMode::kRounds : RelayMode::kAll}));
}

void SessionLink::handle(const Refused& refused) {
  if (!refused.owner.empty()) {
    // The transport has followed a redirect.
    step_.count("redirects");
    hello_millis_ = kHelloMillis;
    last_error_.clear();
    return welcomed() ? rejoin(refused.code, refused.text) : send_hello();
  }
  // A cluster node explains an outage. That ends no session, since only that node may be affected.
  const bool new_outage = !refused.nodes.empty() && last_error_ != refused.text;
  if (new_outage) last_error_ = refused.text;
  if (welcomed()) return step_.count("ignored_refusal");
  if (refused.retry_millis <= 0) return end(refused.code, refused.text);
  if (state_ != Link::kLost || new_outage) report(Link::kLost, refused.code, refused.text);
  // An overloaded coordinator must not be retried early.
  hello_at_ =
      refused.code == Code::kOverloaded
          ? step_.in(refused.retry_millis + step_.random().between(0, refused.retry_millis / 2))
          : step_.in_about(refused.retry_millis);
}

bool SessionLink::handle(const Attached& attached, bool current) {
  note_head(attached.head);
  broadcast_ = std::max(broadcast_, attached.broadcast);
  if (std::exchange(attached_, true)) {
    step_.count("attached_again");
    return false;
  }
  attach_by_ = Instant::never();
  hello_millis_ = kHelloMillis;
  attach_millis_ = kAttachMillis;
  report(Link::kAttached, Code::kCommitted, {}, current);
  step_.notify(&Component::on_attached, attached);
  return true;
}

void SessionLink::handle(const Fenced& fenced) {
  end(Code::kDenied, "this session was ended: " + fenced.text);
}

bool SessionLink::handle(const ErrorReply& error) {
  step_.count("errors_received");
  if (error.code == Code::kOverloaded && error.retry_millis > 0) {
    step_.count("requests_over_limit");
    step_.notify(&Component::on_rate_limited, error.request, step_.in(error.retry_millis));
    return false;
  }
  last_error_ = error.text;
  return true;
}

// Without a session the error is reported at once, or the agent would seem to hear nothing.
void SessionLink::handle(const Malformed& malformed) {
  step_.count("malformed_frames");
  const bool is_new = std::exchange(last_error_, malformed.error.text) != malformed.error.text;
  if (welcomed()) return;
  if (is_new) report(Link::kLost, malformed.error.code, malformed.error.text);
  // Retrying sooner would not change the protocol version.
  if (malformed.error.code == Code::kUnsupported)
    hello_at_ = step_.in_about(kForeignProtocolMillis);
}

// ---- liveness ----------------------------------------------------------------------------------

// After a long suspension, one delta is cheaper than the updates that wait in the socket.
void SessionLink::check_suspension() {
  const Millis paused = step_.now() - std::exchange(stepped_, step_.now());
  if (!welcomed() || paused <= Millis{heartbeat_millis_ * kLeaseBeats}) return;
  step_.count("stalls");
  rejoin(Code::kUnavailable, "this process was suspended for longer than its session lease");
}

// A session belongs to one connection. An empty withdrawal does nothing in a session that still
// exists, and is otherwise answered with NoSession.
void SessionLink::handle(const ConnectionChanged& connection) {
  if (!connection.up)
    disconnected_ = disconnected_ || welcomed();
  else if (!welcomed())
    send_hello();
  else
    send(make_message(Withdraw{session_, {}}));
}

void SessionLink::handle(const SlowTransfer& transfer) {
  heard_ = step_.now();
  if (!attached_ && relay_requested_) attach_by_ = std::max(attach_by_, step_.in(kAttachMillis));
  if (!attached_ || transfer.receiving_for < kTooSlowForBroadcasts) return;
  throttled_ = true;
  leave_channel();
}

void SessionLink::note_round_trip(Millis took) {
  quick_ack_seen_ = quick_ack_seen_ || took < kDistantRoundTrip;
  slow_acks_ = quick_ack_seen_ ? 0 : std::min(slow_acks_ + 1, kDistantAcks);
  if (slow_acks_ == kDistantAcks) leave_channel();
  if (quick_ack_seen_ && !throttled_) join_channel();
}

void SessionLink::join_channel() {
  if (on_channel_ || polls() || welcome_.channel.empty()) return;
  on_channel_ = true;
  step_.send(JoinChannel{welcome_.channel, welcome_.nonce});
}

// The broadcast socket has no flow control, so on a slow link one update would hold up all else.
// Over the request socket, the coordinator sends only the updates that the link can take.
void SessionLink::leave_channel() {
  if (!on_channel_) return;
  step_.count("slow_links");
  step_.send(LeaveChannel{});
  on_channel_ = channel_works_ = false;
  relay_requested_ = true;
  send(make_message(RelayRequest{session_, RelayMode::kAll}));
}

void SessionLink::handle(const NoSession& /*gone*/) {
  if (last_error_ == kRelayLostLink)
    return rejoin(Code::kUnavailable, std::exchange(last_error_, {}));
  rejoin(Code::kUnavailable,
         disconnected_ ? "the connection to the coordinator was lost"
                       : "the coordinator no longer has this session: the connection was "
                         "replaced, the session expired, or the agent's permissions changed");
}

bool SessionLink::accept_relayed(const Message& message) {
  if (!relay_requested_ || !is_broadcast(message)) return false;
  if (channel_works_ && welcomed() && holds_alternative<Heartbeat>(message))
    send(make_message(RelayRequest{session_, RelayMode::kNone}));
  return true;
}

bool SessionLink::accept_broadcast(StartId start, BroadcastNo number) {
  if (!welcomed()) return false;
  if (start != welcome_.start) {
    rejoin(Code::kUnavailable, "the coordinator was restarted");
    return false;
  }
  broadcast_ = std::max(broadcast_, number);
  return true;
}

void SessionLink::send_heartbeat(std::vector<Incarnation> writers) {
  next_beat_ = step_.in(heartbeat_millis_);
  asked_at_ = step_.now();
  AgentHeartbeat beat;
  beat.session = session_;
  beat.number = ++heartbeat_number_;
  beat.cursor = replica_.cursor();
  beat.broadcast = broadcast_;
  beat.clock_offset_millis = static_cast<std::uint64_t>(std::abs(step_.clock_offset()));
  beat.confirmed = outbox_.confirmed();
  beat.incarnations = std::move(writers);
  step_.notify(&Component::on_heartbeat, &beat);
  send(make_message(std::move(beat)));
}

void SessionLink::hasten_first_heartbeat() {
  if (heartbeat_number_ == 0) next_beat_ = step_.now();
}

bool SessionLink::handle(const HeartbeatAck& ack) {
  note_head(ack.head);
  disconnected_ = false;
  if (attached_ && ack.number == heartbeat_number_) note_round_trip(step_.now() - asked_at_);
  // Polls detect their own losses, so no broadcast counts as missed.
  if (polls()) broadcast_ = std::max(broadcast_, ack.broadcast);
  // What had been broadcast at the previous acknowledgement should have arrived by now.
  acks_behind_ = attached_ && broadcast_ < broadcast_at_ack_ ? acks_behind_ + 1 : 0;
  broadcast_at_ack_ = ack.broadcast;
  // During a slow transfer, broadcasts are late rather than lost.
  if (acks_behind_ < 2 || step_.after_transfers({}) > step_.now()) return true;
  step_.count("broadcast_legs_lost");
  // One large update may be crossing a slow link, where a new session would take long.
  if (on_channel_) {
    acks_behind_ = 0;
    leave_channel();
    return true;
  }
  rejoin(Code::kUnavailable, "broadcasts stopped arriving");
  return false;
}

bool SessionLink::silent_for(int heartbeats) const {
  return step_.now() - heard_ > Millis{heartbeat_millis_ * heartbeats};
}

// Calls that cannot be served offline fail from then on, so it must not wait for the next hello.
Instant SessionLink::offline_at() const {
  return state_ == Link::kJoining ? heard_ + Millis{heartbeat_millis_} : Instant::never();
}

Instant SessionLink::next_wake() const {
  return std::min(
      {welcomed() ? next_beat_ : std::min(hello_at_, offline_at()), attach_by_, leave_by_});
}

void SessionLink::tick() {
  if (step_.now() >= leave_by_) return end(Code::kCommitted, "left");
  if (welcomed()) return tick_session();
  if (step_.now() >= offline_at())
    report(Link::kLost, Code::kUnavailable, "no coordinator answers");
  if (step_.now() >= hello_at_) tick_joining();
}

void SessionLink::tick_joining() {
  if (silent_for(kSilentBeats)) {
    // After a protocol error, for example from another program on that port, ZeroMQ never
    // reconnects the socket (libzmq issue 4196).
    step_.count("redials");
    step_.send(Redial{});
    heard_ = step_.now();
  }
  send_hello();
}

void SessionLink::tick_session() {
  const bool attach_overdue = !attached_ && step_.now() >= attach_by_;
  if (silent_for(kSilentBeats)) {
    step_.count("links_lost");
    step_.send(Redial{});
    heard_ = step_.now();
    rejoin(Code::kUnavailable, "the coordinator stopped responding");
  } else if (attach_overdue && !relay_requested_) {
    request_relay();
  } else if (attach_overdue) {
    step_.count("attach_timeouts");
    rejoin(Code::kUnavailable, "the coordinator did not confirm the session");
  }
  if (welcomed() && step_.now() >= next_beat_) send_heartbeat(outbox_.incarnations());
}

}  // namespace waggle::agent_core
