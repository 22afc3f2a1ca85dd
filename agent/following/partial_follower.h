#pragma once

// Follows only the subscribed keys, by polling one stream for each subscription.

#include <map>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/following/replica_checkpoint.h"
#include "agent/following/subscriptions.h"

namespace waggle::agent_core {

class PartialFollower : public Follower {
 public:
  PartialFollower(const Parts& parts, const HeldState& stored);

  [[nodiscard]] const Subscriptions* subscriptions() const override { return &subscriptions_; }
  [[nodiscard]] bool covers(const Key& key) const override { return subscriptions_.covers(key); }
  [[nodiscard]] std::optional<Revision> cursor_of(const Key& key) const override {
    return subscriptions_.cursor_of(key);
  }
  [[nodiscard]] Status check_held(const Key& key) const override;
  [[nodiscard]] bool caught_up() const override;
  [[nodiscard]] Revision stored_revision() const override;
  void reach(Revision revision, std::size_t /*changes*/) override {
    subscriptions_.reach(revision);
  }
  bool await_revision(const Key& key, Revision revision) override {
    return subscriptions_.await_revision(key, revision);
  }
  [[nodiscard]] RequestId begin_read() const override { return subscriptions_.next_poll_number(); }
  [[nodiscard]] Result<std::optional<Revision>> await_read(const ReadCommand& read,
                                                           RequestId begun) override {
    return subscriptions_.await_read(read, begun, step_.now());
  }

  [[nodiscard]] AnswerKind compare(const StateRequest& request,
                                   const AskedKey& asked) const override;
  [[nodiscard]] AnswerKind compare_all(const StateRequest& /*request*/) const override {
    return AnswerKind::kBehind;
  }

  void subscribe(const SubscriptionCommand& command) override;
  void begin_session(bool current) override;
  using Follower::handle;
  void handle(const SubscriptionUpdate& update) override;
  void exchange() override;

  void start() override { subscriptions_.start(step_.now()); }
  [[nodiscard]] Instant next_wake() const override {
    return subscriptions_.next_wake(link_.attached());
  }
  void tick() override;
  void on_rate_limited(RequestId request, Instant retry_at) override {
    subscriptions_.retry_at(request, retry_at);
  }

 protected:
  void drop_unfinished() override { may_resume_ = false; }
  [[nodiscard]] std::optional<Progress> progress() const override;
  [[nodiscard]] bool pulling() const { return link_.attached() && catch_up_poll_; }
  [[nodiscard]] std::uint64_t chunks_pulled() const { return updates_received_; }
  // Fetches the changes of every subscription, or loads them all again.
  void begin_pull(bool snapshot);

 private:
  // What the batches applied in one step have changed.
  struct AppliedBatches {
    std::map<Key, RecordPtr> durable;
    std::vector<Change> ephemeral;
    std::vector<Change> claims;
    std::vector<WriteOverruled> overruled;
    bool snapshot = false;
    bool reloaded = false;  // a snapshot replaced keys that were held
  };

  [[nodiscard]] bool holds_all_at(Revision revision) const override {
    return subscriptions_.all_loaded() && subscriptions_.oldest_cursor() >= revision;
  }
  [[nodiscard]] Status change_subscriptions(const SubscriptionCommand& command);
  void answer_subscription_commands();
  void drop_unsubscribed();
  void begin_catch_up();
  void advance_catch_up();
  void apply_batches();
  void apply_batch(SubscriptionStream& stream, AppliedBatches& applied);
  void apply(const Change& change);

  Subscriptions subscriptions_;
  ReplicaCheckpoint checkpoint_;
  std::vector<RequestId> unanswered_;  // SubscriptionCommands
  RequestId catch_up_poll_;            // 0: no catch-up is running
  CaughtUp catch_up_;
  std::uint64_t updates_received_ = 0;
  bool may_resume_ = false;  // the batches of the previous session
};

}  // namespace waggle::agent_core
