#pragma once

// The subscriptions of a partial replica. Each has its own cursor, and the replica holds a key as
// of the newest cursor that covers it. An extra, unnamed stream carries the agent's own claims;
// its cursor stands in for all keys outside the subscriptions.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/following/subscription_stream.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/event.h"
#include "protocol/messages/subscriptions.h"

namespace waggle {

class Subscriptions {
 public:
  // `stored` is the cursor of the stored replica, if any, and `stored_scope` its scope().
  Subscriptions(const PartialReplicaOptions& options, RequestId first_poll,
                std::optional<Revision> stored, std::uint64_t stored_scope);

  // Starts the time to live of the initial subscriptions.
  void start(Instant now);
  // Adds a subscription, or replaces the one with the same name.
  [[nodiscard]] Status put(const KeySubscription& subscription, Instant now);
  [[nodiscard]] Status remove(const std::string& name);
  // Removes the expired subscriptions and returns their names.
  [[nodiscard]] std::vector<std::string> expire(Instant now);
  [[nodiscard]] std::vector<SubscriptionState> list(Epoch epoch, Instant now) const;
  // Identifies a set of patterns that are all subscribed. Never 0.
  [[nodiscard]] std::uint64_t scope() const { return scope_; }

  [[nodiscard]] bool covers(const Key& key) const;
  [[nodiscard]] Status check_covered(const Key& key) const;
  [[nodiscard]] Status check_covered(const ReadCommand& read) const;
  // Empty while the key's subscription is loading.
  [[nodiscard]] std::optional<Revision> cursor_of(const Key& key) const;
  // Empty outside the subscriptions.
  [[nodiscard]] std::optional<Revision> ephemeral_cursor_of(const Key& key) const;
  // The lowest cursor of the loaded streams.
  [[nodiscard]] Revision oldest_cursor() const;
  [[nodiscard]] bool all_loaded() const;
  // True if the replica is the subscribed part of a single revision.
  [[nodiscard]] bool aligned() const;
  // True if some of the stream's keys may be held at a later revision.
  [[nodiscard]] bool overtaken(const SubscriptionStream& stream, Revision revision) const;

  // A batch that answers this poll or a later one includes everything committed until now.
  [[nodiscard]] RequestId next_poll_number() const { return next_poll_; }
  // The await functions return true, or the revision read, if their condition holds. Otherwise
  // they arrange for the polls that will satisfy it. A read outside the subscriptions fails.
  [[nodiscard]] Result<std::optional<Revision>> await_read(const ReadCommand& read, RequestId poll,
                                                           Instant now);
  bool await_revision(const Key& key, Revision revision);
  bool await_confirmation(RequestId poll);
  // Fetches every stream up to the revision, regardless of pacing.
  void reach(Revision revision);
  // From now on, a read waits until its keys are held at this revision.
  void delay_reads_until(Revision revision) { read_floor_ = std::max(read_floor_, revision); }

  // Reopens all streams. Their first batches are applied together, because they may belong to a
  // different history than the replica.
  void begin_session(bool snapshot, bool resume = false);
  // Of the batches that have not been applied.
  [[nodiscard]] Progress progress() const;
  void forget_cursors();
  void reload(SubscriptionStream& stream) { stream.open(++last_stream_, true); }
  [[nodiscard]] std::vector<SubscriptionPoll> take_polls(const PollTiming& timing);
  void retry_at(RequestId poll, Instant at);
  [[nodiscard]] Instant next_wake(bool attached) const;

  void on_update(const SubscriptionUpdate& update, Instant now);
  // The streams whose batches can be applied now, oldest batch first.
  [[nodiscard]] std::vector<SubscriptionStream*> ready_streams();
  void finish_batch(SubscriptionStream& stream);

 private:
  void set_expiry(const KeySubscription& subscription, Instant now);
  void update_scope();
  void hand_over_keys(const SubscriptionStream& ended);

  std::map<std::string, SubscriptionStream> streams_;
  std::map<std::string, Instant> expiries_;
  std::uint64_t bytes_per_second_;
  std::set<std::string> initial_patterns_;
  std::uint64_t scope_ = 0;
  std::uint64_t last_stream_ = 0;
  RequestId next_poll_;
  Revision read_floor_;
  bool joining_ = true;
};

}  // namespace waggle
