#pragma once

// The agent's side of one subscription: decides when to poll and assembles updates into batches.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "protocol/calls/link.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/sessions/subscription.h"

namespace waggle {

struct PollTiming {
  Instant now;
  Millis heartbeat;
  bool on_demand = false;  // keep no poll open for changes that nothing waits for
};

class SubscriptionStream {
 public:
  SubscriptionStream(KeySubscription subscription, std::optional<Revision> cursor)
      : subscription_(std::move(subscription)), cursor_(cursor) {}

  [[nodiscard]] const KeySubscription& subscription() const { return subscription_; }
  [[nodiscard]] bool covers(const Key& key) const {
    return selects_key(subscription_.patterns, key);
  }
  // The revision at which the replica holds this stream's keys; empty until they have arrived.
  [[nodiscard]] std::optional<Revision> cursor() const { return cursor_; }
  [[nodiscard]] Revision ephemeral_cursor() const { return exchange_.ephemeral_cursor; }
  [[nodiscard]] std::uint64_t id() const { return exchange_.id; }
  // True once a batch has been applied since open().
  [[nodiscard]] bool live() const { return exchange_.live; }

  // Starts over under a new id, from the cursor or from a snapshot.
  void open(std::uint64_t id, bool snapshot);
  // Like open(), but asks only for the rest of an unfinished batch. False if there is none.
  [[nodiscard]] bool resume(std::uint64_t id, bool snapshot);
  [[nodiscard]] const Progress& progress() const { return exchange_.progress; }
  void forget_cursor();

  // Takes over the keys shared with a stream that has ended, so that they stay readable at that
  // stream's revision until the next batch. Call open() afterwards.
  void inherit(const SubscriptionStream& ended);
  [[nodiscard]] bool has_inherited() const { return !inherited_.empty(); }
  // The cursor or a newer inherited one; empty if the key or glob is not held in full.
  [[nodiscard]] std::optional<Revision> cursor_of(const Key& key) const;
  [[nodiscard]] std::optional<Revision> cursor_of_glob(const std::string& glob) const;
  [[nodiscard]] bool covers_glob(const std::string& glob) const;

  // These two return true if the condition holds, and otherwise make the next poll ask for it.
  bool await_revision(Revision revision);
  // The replica has all that was committed before poll number `poll` was sent.
  bool await_confirmation(RequestId poll);
  // Polls without pacing until the cursor is at this revision.
  void reach(Revision revision);
  // True if the consistency level allows a read without asking the coordinator.
  [[nodiscard]] bool fresh_enough(Instant now) const;

  [[nodiscard]] std::optional<SubscriptionPoll> next_poll(RequestId number,
                                                          const PollTiming& timing);
  [[nodiscard]] Instant next_wake() const;
  void retry_at(RequestId poll, Instant at);

  // Ignores duplicates.
  void on_update(const SubscriptionUpdate& update, Instant now);
  // The complete batch that waits to be applied, or null.
  [[nodiscard]] const SubscriptionUpdate* batch() const {
    return exchange_.batch.last ? &exchange_.batch : nullptr;
  }
  // Advances to the batch and discards it.
  void finish_batch();
  void skip_unchanged(Revision since, Revision to);

 private:
  static constexpr Millis kFirstRetry{1'000};

  // Polls in ascending order of how soon they are answered.
  enum class Urgency : std::uint8_t { kNoPoll, kOnChange, kEager, kImmediate };

  struct Exchange {
    std::uint64_t id = 0;
    Revision since;
    Key after;  // these two: see SubscriptionPoll
    Revision base;
    Progress progress;  // of the batch
    bool live = false;
    std::uint64_t received = 0;
    Revision ephemeral_cursor;
    SubscriptionUpdate batch;
    Urgency outstanding = Urgency::kNoPoll;
    RequestId last_poll;
    bool last_was_retry = false;
    bool last_was_refused = false;  // by a rate limit
    Instant polled_at;
    Instant retry_at = Instant::never();
    Millis retry_delay = kFirstRetry;
  };

  // Keys that match every one of these pattern lists are held at `revision`.
  struct Inherited {
    std::vector<std::vector<std::string>> pattern_lists;
    Revision revision;
  };

  void stage(const SubscriptionUpdate& update);
  template <typename Matches>
  [[nodiscard]] std::optional<Revision> cursor_where(Matches matches) const;

  KeySubscription subscription_;
  std::vector<Inherited> inherited_;
  std::optional<Revision> cursor_;
  Exchange exchange_;
  bool eager_ = false;
  Revision needed_;  // see reach()
  RequestId awaited_poll_;
  RequestId confirmed_poll_;
  std::optional<Instant> confirmed_at_;  // when a poll that has been answered was sent
};

}  // namespace waggle
