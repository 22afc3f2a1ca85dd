#pragma once

// An agent's core: keeps its replica equal to the coordinator's state, carries its writes there
// exactly once, and answers rounds. A deterministic state machine (protocol/event.h).
//
//   joining --welcome--> welcomed --attached--> attached --silence, no_session--> joining
//      \--refused for good, fenced, left--> ended
//
//   agent.cc      routing, joining, beats, timers
//   writing.cc    commands of the application, submits and their results
//   following.cc  updates, holes, catch-up by staged pulls, digest
//   claiming.cc   claims: asked for, renewed, lost
//   answering.cc  offers and rounds
//   subscribing.cc  partial replicas
//
// Safety: the committed state moves only by an update that begins at or below the cursor and ends
// above it, or by a completed pull; both are applied whole. So a reader never sees half a commit
// and never goes back within an epoch.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/ephemeral_copy.h"
#include "agent/outbox.h"
#include "agent/own_claims.h"
#include "agent/replica.h"
#include "agent/replica_checkpoint.h"
#include "agent/subscriptions.h"
#include "base/hlc.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/prng.h"
#include "base/time.h"
#include "memory/commit_store.h"
#include "protocol/event.h"
#include "protocol/signature.h"
#include "resolver/own_view.h"

namespace waggle {

namespace presence {
class Client;
}
namespace realtime {
class Client;
}

class IntervalSchedule;
class TreeViews;

struct AgentOptions {
  std::uint64_t seed = 0;  // of ids and jitter: from the system's random device in production
  SwarmId swarm;
  AgentId agent;
  Role role = Role::kMember;
  std::int64_t heartbeat_millis = 5'000;  // until the coordinator names its own
  std::int64_t resend_millis = 500;       // first silence after which a submit is sent again
  std::uint32_t chunk_bytes = 0;          // of a catch-up, about; 0: as the coordinator likes
  bool stored = true;  // false: there is no data directory, so nothing is made to be stored
  bool start_from_head = false;  // begin with the state as it is: no StateChanged for the first one
  SignFn sign;                   // of registers that it puts; empty: they go unsigned
  bool asks_application = false;  // answer a round only after its StateReplyCommand
  std::optional<PartialReplicaOptions> partial;  // empty: holds the whole swarm
  std::string user = {};                         // see Hello
  std::string device = {};
  std::optional<IntervalOptions> interval = {};  // empty: syncs continuously; excludes `partial`
};

class Agent final : public Core {
 public:
  Agent(AgentOptions options, AgentState recovered);

  void step(const Event& event, const Now& now, Actions& actions) override;
  void finish(const Now& now, Actions& actions) override;
  void express(const Now& now, ExpressActions& actions) override;
  [[nodiscard]] bool full() const override { return false; }

  [[nodiscard]] Link link() const { return link_; }
  [[nodiscard]] SessionId session() const { return session_; }  // 0: none
  [[nodiscard]] const Replica& replica() const { return replica_; }
  [[nodiscard]] const Outbox& outbox() const { return outbox_; }
  // The view of one key: committed, with the own writes on top. Null: absent. A record that is not
  // committed yet has the version of the one below it.
  [[nodiscard]] RecordPtr view(const Key& key) const;
  // Every live key of the view that matches the glob, in order.
  [[nodiscard]] std::vector<Change> view_all(std::string_view glob) const;
  [[nodiscard]] const EphemeralCopy& ephemeral_copy() const { return ephemeral_; }
  [[nodiscard]] const OwnClaims& claims() const { return claims_; }
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counters() const { return counters_; }
  [[nodiscard]] bool caught_up() const {
    return link_ == Link::kAttached && !pull_ && replica_.holds_state() && held_.empty() &&
           (!partial_ || (!partial_->catch_up_poll && partial_->subscriptions.aligned()));
  }
  // Null for a full replica.
  [[nodiscard]] const Subscriptions* subscriptions() const {
    return partial_ ? &partial_->subscriptions : nullptr;
  }
  void check_invariants() const;

 private:
  struct Pull {
    RequestId request;  // changes with each chunk asked for
    bool snapshot = false;
    bool holds = true;  // changes may come as deltas to what is held or staged
    Revision since;
    Revision base;
    std::map<Key, RecordPtr> staged;
    std::uint64_t changes = 0;
    std::uint64_t bytes = 0;
    std::uint64_t chunks = 0;
    Cursor from;
    Instant asked;  // for the present chunk, first
    Instant resend_at;
    std::int64_t resend_millis = 1'000;
    bool told_behind = false;
    std::vector<RequestId> asked_by;  // CatchUp commands to answer
  };
  struct Acknowledged {
    Incarnation incarnation;
    Seq seq;
    Cursor at;
  };
  struct Reading {
    ReadCommand command;
    Instant deadline;
    RequestId poll;  // of a partial replica: the first poll after the read began
  };
  struct Syncing {
    SyncCommand command;
    Instant deadline;
    Instant resend_at;
    bool sent = false;
  };

  // A round that was passed to the application.
  struct AskedRound {
    StateRequest request;
    std::optional<std::map<Key, Offer>> reply;  // kept to answer a repeated request
    std::set<Key> settled = {};
  };

  struct Partial {
    Subscriptions subscriptions;
    ReplicaCheckpoint checkpoint{};
    std::vector<RequestId> unanswered{};  // SubscriptionCommands
    RequestId catch_up_poll{};            // 0: no catch-up is running
    CaughtUp catch_up{};
  };
  struct AppliedBatches;

  // agent.cc
  void start();
  void on_received(const Message& message);
  void on_broadcast(const MessagePtr& message);
  void request_relay();
  void on_welcome(const Welcome& welcome);
  void on_refused(const Refused& refused);
  void on_attached(const Attached& attached);
  void on_malformed(const Malformed& malformed);
  void on_error(const ErrorReply& error);
  void come_back(const ErrorReply& error);
  void on_heartbeat(const Heartbeat& heartbeat);
  void on_ack(const HeartbeatAck& ack);
  void on_tick();
  void say_hello();
  void rejoin(Code code, std::string why);
  void end(Code code, std::string why);
  void say_goodbye();
  void beat(std::vector<Incarnation> writers);
  void set_link(Link link, Code code, std::string text, bool current = false);
  [[nodiscard]] bool welcomed() const { return static_cast<bool>(session_); }
  [[nodiscard]] std::int64_t wall() const { return now_.wall_millis + clock_shift_; }
  [[nodiscard]] std::int64_t jittered(std::int64_t millis);
  [[nodiscard]] Instant in(std::int64_t millis) const {
    return now_.monotonic + std::min(Millis{millis}, kLongestWait);
  }
  void up(MessagePtr message) {
    actions_->send.emplace_back(SendUp{std::move(message), frame_compression()});
  }
  void tell(Delivery delivery) {
    if (schedule_) observe_for_interval(delivery);
    if (!trees_ || filter_tree_delivery(delivery)) actions_->deliver.push_back(std::move(delivery));
  }
  std::vector<Row>& rows() { return actions_->persist.rows; }
  void count(const char* what) { ++counters_[what]; }
  [[nodiscard]] Instant next_wake() const;

  // writing.cc
  void on_command(const Command& command);
  [[nodiscard]] Status may_write() const;
  void write(const WriteCommand& command);
  void update(const UpdateCommand& command);
  // The committed record with these writes on top; null: absent.
  [[nodiscard]] RecordPtr with(const Key& key, const std::vector<const Pending*>& writes) const;
  void read(const ReadCommand& command);
  // True if the read could report an existing key as absent, because no state has arrived yet.
  [[nodiscard]] bool needs_first_state(const ReadCommand& command) const;
  [[nodiscard]] std::string why_unanswered(const ReadCommand& command) const;
  void serve_reads();
  bool serve_read(const ReadCommand& command, RequestId poll);  // false: it has to wait
  void status(RequestId request);
  [[nodiscard]] Mutation signed_by_us(Mutation mutation) const;
  void name_terms(Entry& vote) const;
  void submit();
  void send_batch(const std::vector<Pending*>& batch);
  void on_submit_result(const SubmitResult& result);
  void settle(Pending& pending, const Outcome& outcome);
  void give_up_writer(Incarnation incarnation, const Outcome& outcome);
  // Against a time that the coordinator told; by now it is later there.
  [[nodiscard]] bool clock_is_ahead(std::int64_t coordinator_wall_millis) const;
  // By the own clock again, once one of the two was set right.
  void trust_clock_again(std::int64_t coordinator_wall_millis);
  // Writes and offers that wait are stamped anew.
  void shift_clock(std::int64_t millis);
  void give_contexts();
  void epoch_changed(const std::vector<OwnThrough>& applied);
  void tell_lost(const std::function<bool(const Acknowledged&)>& is_lost);

  // following.cc
  void on_update(const MessagePtr& message);
  // False: it begins above the cursor.
  bool apply_update(const StateUpdate& update);
  void hold(const MessagePtr& message);
  void apply_held();
  void want_pull();
  void begin_pull(bool snapshot);
  void ask_chunk();
  void on_chunk(const DeltaChunk& chunk);
  void miss_base(const Error& error);
  [[nodiscard]] RecordPtr staged_or_held(const Key& key) const;
  void complete_pull(const DeltaChunk& chunk);
  // Reconciles the outbox if the coordinator was restored or rolled back.
  void adopt_history(Revision at, const std::vector<OwnThrough>& applied);
  void report_caught_up(CaughtUp caught_up);
  // The keys that this agent may read are those that it could read when it pulled what it holds.
  [[nodiscard]] bool same_view() const { return held_view_ == view_ && held_scope_ == 0; }
  // What it holds is the whole state.
  [[nodiscard]] bool holds_all() const { return view_ == 0 && same_view() && !partial_; }
  void check_digest(Revision head, const Hash128& digest);
  void moved(StateChanged change);
  // The replica's rows: as many as everybody writes, so none is made in vain.
  // Before it is applied: a rule chose it over an own register. Not of what is found at the start.
  void note_overruled(const Change& change, std::vector<WriteOverruled>& overruled) const;
  void keep_record(const Change& change);
  void keep_cursor(const Cursor& cursor, bool wiped);

  // subscribing.cc
  [[nodiscard]] Status change_subscriptions(const SubscriptionCommand& command);
  void answer_subscription_commands();
  void drop_unsubscribed();
  void expire_subscriptions();
  void exchange_subscriptions();
  void begin_catch_up();
  void advance_catch_up();
  void apply_batches();
  void apply_batch(SubscriptionStream& stream, AppliedBatches& applied);
  [[nodiscard]] Status check_held(const Key& key) const;
  [[nodiscard]] Result<Revision> revision_seen(const std::vector<Entry>& entries) const;
  [[nodiscard]] bool is_reflected(const Pending& write, const Key& key) const;
  void drop_reflected_writes();

  // ephemeral.cc
  void ephemeral(const EphemeralCommand& command);
  void exchange_ephemeral();
  void ask_ephemeral();
  void send_ephemeral(EphemeralWrite write);
  void on_ephemeral_tick();
  void lose_ephemeral();
  void on_ephemeral_result(const EphemeralResult& result);
  void on_ephemeral_update(const MessagePtr& message);
  void on_ephemeral_state(const EphemeralState& state);
  void tell_ephemeral(std::vector<Change> changed);

  // tree/tree_hooks.cc
  void on_tree_command(const TreeCommand& command);
  [[nodiscard]] Status read_tree(const TreeCommand& command);
  [[nodiscard]] Status edit_tree(const TreeCommand& command);
  [[nodiscard]] Status check_tree_writes(const std::vector<std::vector<Entry>>& writes,
                                         FenceToken fence);
  [[nodiscard]] bool filter_tree_delivery(Delivery& delivery);  // false: withhold it
  void pack_tree_write(const Pending& pending, Mutation& outgoing);

  // interval/interval_hooks.cc
  void advance_interval();
  void observe_for_interval(const Delivery& delivery);
  [[nodiscard]] Instant interval_wake() const;
  [[nodiscard]] bool skips_broadcasts() const;
  [[nodiscard]] Packing frame_compression() const;

  // claiming.cc
  void claim(const ClaimCommand& command);
  void send_claims();
  void on_claim_result(const ClaimResult& result);
  void on_claim_record(const Change& change);
  void tell_all(std::vector<Delivery> told);

  // presence/agent_hooks.cc
  void submit_presence(const PresenceCommand& command);
  bool on_presence_message(const Message& message);  // false if it is about something else
  void flush_presence();
  [[nodiscard]] Instant presence_wake() const;

  // realtime/realtime_hooks.cc
  void submit_realtime(const RealtimeCommand& command);
  bool on_realtime_message(const Message& message);  // false if it is about something else

  // answering.cc
  void offer(const OfferCommand& command);
  void withdraw(std::map<Key, Offer>::iterator offer);
  void on_state_request(const StateRequest& request);
  void reply(const StateReplyCommand& command);
  void respond(const StateRequest& request, std::map<Key, Offer> offers);
  [[nodiscard]] Offer make_offer(const OfferCommand& command);
  [[nodiscard]] AskedRound* asked_round(RoundId round);
  [[nodiscard]] AnswerKind compare(const StateRequest& request, const AskedKey& asked);
  void on_offer_result(const OfferResult& result);
  void sync(const SyncCommand& command);
  void send_sync(Syncing& syncing);
  void on_sync_report(const SyncReport& report);

  static constexpr std::int64_t kHelloMillis = 1'000;
  static constexpr std::int64_t kAttachMillis = 2'000;

  AgentOptions options_;
  Prng random_;
  const Incarnation process_;  // the first of this process; names it in every hello

  // Recovered.
  Token token_{};
  bool token_stored_ = false;
  Replica replica_;
  std::uint64_t held_view_ = 0;  // see Welcome::view: under which it was pulled
  std::uint64_t held_scope_ = 0;  // nonzero while a full replica has only a stored part
  std::optional<Partial> partial_;
  Outbox outbox_;
  mutable OwnView own_view_{options_.agent};

  // Volatile: the attachment.
  Link link_ = Link::kJoining;
  SessionId session_;
  SessionId given_up_;  // the one before
  StartId start_;
  Epoch epoch_;  // of the coordinator, since the welcome
  std::uint64_t view_ = 0;
  bool private_keys_ = false;
  std::uint64_t coordinator_features_ = 0;
  Lineage lineage_;
  Revision head_;  // the greatest known
  std::string channel_;
  bool attached_ = false;
  bool relay_requested_ = false;  // in the latest session
  bool channel_works_ = false;    // the broadcast socket delivered in that session
  // At the welcome the coordinator's head was below the cursor. Until its state is held nothing is
  // sent, so that all that is answered by then is of the history that is gone.
  bool rolled_back_ = false;
  Revision rolled_back_to_;
  StartId moved_in_;  // of the coordinator that last moved the cursor
  BroadcastNo broadcast_;
  BroadcastNo broadcast_at_ack_;
  int legs_behind_ = 0;
  std::uint64_t heartbeat_number_ = 0;
  std::int64_t heartbeat_millis_ = 5'000;
  Instant heard_;  // by ROUTER: broadcasts say nothing of that leg, nor it of theirs
  Instant next_beat_;
  Instant hello_at_;
  // Both grow until it is attached.
  std::int64_t hello_millis_ = kHelloMillis;
  std::int64_t attach_millis_ = kAttachMillis;
  Instant attach_by_ = Instant::never();
  bool started_ = false;
  Instant stepped_;
  Error trouble_{Code::kCommitted, {}};  // the newest that was not told yet

  // Volatile: writing.
  HlcClock hlc_;
  std::int64_t clock_shift_ = 0;
  Outbox::Place sent_;
  Instant resend_at_ = Instant::never();
  std::int64_t resend_millis_ = 500;
  Instant waits_since_;        // for the next answer
  bool silent_ = false;        // it did not come in time
  bool told_waiting_ = false;  // why the first unanswered write is refused at present
  bool over_rate_ = false;     // that is because this agent sends more than it may
  std::uint64_t window_ = limits::kWindow / 2;  // under way at most; smaller after such a refusal
  bool window_closed_ = false;  // waits for resend_at_ after `overloaded` or `unavailable`
  bool submit_wanted_ = false;
  std::map<Incarnation, Seq> answered_here_;  // the greatest answered in this session
  bool awaits_new_epoch_ = false;  // nothing is sent until the new history was caught up with
  std::deque<Acknowledged> acknowledged_;  // the newest, to say which a restore lost

  // Volatile: following.
  std::optional<Pull> pull_;
  Instant pull_at_ = Instant::never();
  bool whole_records_ = false;    // of the next pull
  bool snapshot_wanted_ = false;  // the next pull begins from nothing
  std::deque<MessagePtr> held_;
  std::size_t held_bytes_ = 0;

  // Volatile: ephemeral keys.
  EphemeralCopy ephemeral_;
  RequestId ephemeral_request_;
  Instant ephemeral_pull_at_ = Instant::never();
  Instant ephemeral_resend_at_ = Instant::never();

  std::shared_ptr<TreeViews> trees_;        // null until a tree is used
  Outbox::Place packed_through_;            // see pack_tree_write()
  std::shared_ptr<IntervalSchedule> schedule_;  // null unless in interval mode

  OwnClaims claims_;
  std::shared_ptr<presence::Client> presence_;  // null until it is used
  std::shared_ptr<realtime::Client> realtime_;  // null until it is used

  // Volatile: of the application.
  std::map<Key, Offer> offers_;
  std::size_t offer_bytes_ = 0;  // of their values
  std::deque<AskedRound> asked_rounds_;  // the last limits::kOpenRounds
  std::vector<Reading> readings_;
  std::vector<Syncing> syncings_;
  std::vector<RequestId> catch_ups_;
  std::size_t catching_up_ = 0;  // the first of them, which the present pull answers
  std::map<std::string, std::uint64_t> counters_;

  // Of the present step.
  Now now_;
  Actions* actions_ = nullptr;
};

}  // namespace waggle
