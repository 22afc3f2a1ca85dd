#pragma once

// Keeps the replica up to date. FullFollower and PartialFollower implement this interface, so that
// no other component depends on the kind of replica. Interval mode extends either of them.
//
// The replica moves only forward within an epoch, and only in whole commits.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "agent/ephemeral/ephemeral_copy.h"
#include "agent/following/replica.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/writes.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/messages/updates.h"

namespace waggle {
class Subscriptions;
}

namespace waggle::agent_core {

class Follower : public Component {
 public:
  struct Parts {
    Step& step;
    SessionLink& link;
    Replica& replica;
    EphemeralCopy& ephemeral;
    const Outbox& outbox;
  };
  // When the outbox may be sent.
  enum class Sending : std::uint8_t { kAsWritten, kNow, kNotYet };

  // ---- What the replica holds.

  [[nodiscard]] const Replica& replica() const { return replica_; }
  // Null for a full replica.
  [[nodiscard]] virtual const Subscriptions* subscriptions() const { return nullptr; }
  [[nodiscard]] virtual bool covers(const Key& /*key*/) const { return true; }
  // The revision at which the key is held; empty while it is loading.
  [[nodiscard]] virtual std::optional<Revision> cursor_of(const Key& key) const = 0;
  // Fails if the replica cannot tell the key's value.
  [[nodiscard]] virtual Status check_held(const Key& key) const = 0;
  // True while a full replica has only the part that an earlier process stored.
  [[nodiscard]] virtual bool incomplete() const { return false; }
  // True if the replica belongs to a history that the coordinator has abandoned.
  [[nodiscard]] bool history_outdated() const { return awaits_new_epoch_ || rolled_back_; }
  // True while the coordinator may still consider a task or message open that this agent had
  // finished before a restore.
  [[nodiscard]] bool may_repeat_work() const {
    return history_outdated() || outbox_.repeats_lost_work();
  }
  // True if the replica is exactly the coordinator's state at `head`.
  [[nodiscard]] virtual bool is_current(Revision /*head*/) const { return false; }
  [[nodiscard]] virtual bool caught_up() const = 0;
  // The revision of the replica on disk, including the rows of this step.
  [[nodiscard]] virtual Revision stored_revision() const = 0;

  // ---- Waiting for the replica. Each await function fetches what it finds missing.

  virtual bool await_revision(const Key& key, Revision revision) = 0;
  // True if every key is held at this revision of the current history, or a later one.
  [[nodiscard]] bool reached(Revision revision) const {
    return !revision ||
           (same_epoch() && !history_outdated() && same_view() && holds_all_at(revision));
  }
  // Makes reached() true soon, regardless of pacing. `changes` is the number of keys that the
  // missing commits are likely to change, or 0 if that is unknown.
  virtual void reach(Revision revision, std::size_t changes) = 0;
  // In interval mode, starts a sync.
  virtual void sync_soon() {}
  // Marks the start of a read, for consistency levels. Pass the result to await_read().
  [[nodiscard]] virtual RequestId begin_read() const { return {}; }
  // The revision at which the read can be served, or empty if it must wait.
  [[nodiscard]] virtual Result<std::optional<Revision>> await_read(const ReadCommand& read,
                                                                   RequestId begun) = 0;

  // ---- Sync rounds.

  [[nodiscard]] virtual AnswerKind compare(const StateRequest& request,
                                           const AskedKey& asked) const = 0;
  [[nodiscard]] virtual AnswerKind compare_all(const StateRequest& request) const = 0;
  // Reloads a replica that differs from the coordinator's state.
  virtual void repair() {}
  // The coordinator is at `head`, so the replica may have missed an update.
  virtual void catch_up_to(Revision /*head*/) {}

  // ---- Input.

  void catch_up(RequestId request);
  virtual void subscribe(const SubscriptionCommand& command);
  // Starts following in a session that has just attached.
  virtual void begin_session(bool current) = 0;
  virtual void handle_update(const MessagePtr& /*update*/) {}
  virtual void handle(const DeltaChunk& /*chunk*/) { step_.count("ignored_old_chunk"); }
  virtual void handle(const SubscriptionUpdate& /*update*/) {}
  // Bytes have moved. Reports the progress if a catch-up is running.
  void note_progress(const SlowTransfer& transfer);
  // Compares the replica with the digest of a heartbeat.
  virtual void verify(Revision /*head*/, const Hash128& /*digest*/) {}
  // Runs at the end of a group of steps, before the other components finish.
  virtual void exchange() {}
  [[nodiscard]] virtual Sending take_sending() { return Sending::kAsWritten; }

  void on_welcome(const Welcome& welcome) override;
  void on_ended(const Error& error) override;

 protected:
  Follower(const Parts& parts, std::uint64_t stored_view);

  [[nodiscard]] virtual bool holds_all_at(Revision revision) const = 0;
  virtual void on_catch_up_requested() {}
  // Keys that the replica already held are about to be replaced by a snapshot.
  virtual void on_reload() {}
  // The coordinator's state may not continue what a catch-up has fetched in an earlier session.
  virtual void drop_unfinished() = 0;
  // Of what has arrived in whole messages. Empty unless a catch-up is running.
  [[nodiscard]] virtual std::optional<Progress> progress() const = 0;
  // A message has arrived that is not the last of its catch-up.
  void note_partial_catch_up();
  // True if the replica fetches changes only when a sync or a waiting caller needs them.
  [[nodiscard]] bool in_interval_mode() const { return step_.options().interval.has_value(); }
  [[nodiscard]] std::size_t catch_up_requests() const { return catch_ups_.size(); }
  // The catch-up that begins now answers the requests made so far.
  void note_catch_up_begun();
  void report_caught_up(CaughtUp caught_up);

  [[nodiscard]] bool rolled_back() const { return rolled_back_; }
  [[nodiscard]] bool same_epoch() const { return replica_.cursor().epoch == link_.epoch(); }
  // True if the replica was loaded under the access rules that apply now.
  [[nodiscard]] bool same_view() const { return held_view_ == link_.welcome().view; }
  [[nodiscard]] std::uint64_t held_view() const { return held_view_; }
  void adopt_view() { held_view_ = link_.welcome().view; }
  // Notifies the other components if the coordinator was restored or rolled back.
  void adopt_history(Revision at, const std::vector<OwnThrough>& applied);
  void advance(const Cursor& cursor);
  // Reports the change to the application. With `start_from_head`, the first state has no keys.
  void deliver(StateChanged change);
  // Call this before applying the change. It notes whether a rule overrode this agent's register.
  void note_overruled(const Change& change, std::vector<WriteOverruled>& overruled) const;
  [[nodiscard]] static Status not_arrived(const Key& key);

  Step& step_;
  SessionLink& link_;
  Replica& replica_;
  EphemeralCopy& ephemeral_;
  const Outbox& outbox_;

 private:
  std::uint64_t held_view_;  // see Welcome::view
  bool awaits_new_epoch_ = false;
  bool rolled_back_ = false;  // the head was below the cursor at the welcome
  StartId moved_in_;          // the coordinator process that last moved the cursor
  std::vector<RequestId> catch_ups_;
  std::size_t answerable_ = 0;
  std::tuple<StartId, Epoch, std::uint64_t> source_;  // of the last welcome, with its view
  Instant catch_up_began_;
  Instant next_progress_;
};

}  // namespace waggle::agent_core
