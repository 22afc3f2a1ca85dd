#include "agent/subscription_stream.h"

#include <algorithm>

#include "base/patience.h"

namespace waggle {

void SubscriptionStream::open(std::uint64_t id, bool snapshot) {
  exchange_ = {};
  exchange_.id = id;
  if (!snapshot) exchange_.since = cursor_.value_or(Revision());
}

bool SubscriptionStream::await_revision(Revision revision) {
  if (cursor_ && *cursor_ >= revision) return true;
  eager_ = true;
  return false;
}

bool SubscriptionStream::await_confirmation(RequestId poll) {
  awaited_poll_ = std::max(awaited_poll_, poll);
  return confirmed_poll_ >= poll;
}

bool SubscriptionStream::fresh_enough(Instant now) const {
  const DeliveryOptions& options = subscription_.options;
  if (options.consistency == ConsistencyLevel::kTemporal) {
    return confirmed_at_ && now - *confirmed_at_ < options.max_staleness;
  }
  return options.consistency != ConsistencyLevel::kStrong;
}

std::optional<SubscriptionPoll> SubscriptionStream::next_poll(RequestId number, Instant now,
                                                              Millis heartbeat) {
  Urgency urgency = eager_ ? Urgency::kEager : Urgency::kOnChange;
  if (!live() || confirmed_poll_ < awaited_poll_) urgency = Urgency::kImmediate;
  const bool retry = now >= exchange_.retry_at;
  if (batch() != nullptr || (urgency <= exchange_.outstanding && !retry)) return std::nullopt;

  SubscriptionPoll poll;
  poll.request = number;
  poll.stream = id();
  poll.received = exchange_.received;
  poll.immediate = urgency == Urgency::kImmediate;
  poll.eager = eager_;
  poll.retry = retry;
  if (poll.received == 0) {
    poll.since = exchange_.since;
    poll.patterns = subscription_.patterns;
    poll.options = subscription_.options;
  }
  Millis& delay = exchange_.retry_delay;
  if (retry && poll.immediate) delay = std::max(delay, std::min(delay + delay, heartbeat));
  exchange_.retry_at = now + (poll.immediate ? delay : std::max(delay, heartbeat));
  exchange_.outstanding = urgency;
  exchange_.last_poll = number;
  exchange_.polled_at = now;
  return poll;
}

Instant SubscriptionStream::next_wake() const {
  return exchange_.retry_at;
}

void SubscriptionStream::retry_at(RequestId poll, Instant at) {
  if (poll == exchange_.last_poll && exchange_.outstanding != Urgency::kNoPoll)
    exchange_.retry_at = at;
}

void SubscriptionStream::on_update(const SubscriptionUpdate& update, Instant now) {
  if (update.sequence != exchange_.received + 1 || batch() != nullptr) return;
  exchange_.received = update.sequence;
  if (std::exchange(exchange_.outstanding, Urgency::kNoPoll) == Urgency::kImmediate) {
    exchange_.retry_delay = patience_after(now - exchange_.polled_at, kFirstRetry);
  }
  exchange_.retry_at = Instant::never();
  std::vector<Change> changes = std::move(exchange_.batch.changes);
  changes.insert(changes.end(), update.changes.begin(), update.changes.end());
  if (update.last) exchange_.batch = update;
  exchange_.batch.changes = std::move(changes);
}

void SubscriptionStream::finish_batch() {
  const SubscriptionUpdate done = std::exchange(exchange_.batch, {});
  cursor_ = std::max(cursor_.value_or(Revision()), done.at);
  exchange_.ephemeral_cursor = done.ephemeral_at;
  exchange_.live = true;
  eager_ = false;
  confirmed_poll_ = std::max(confirmed_poll_, done.poll);
  if (done.poll == exchange_.last_poll) confirmed_at_ = exchange_.polled_at;
}

void SubscriptionStream::skip_unchanged(Revision since, Revision to) {
  if (live() && cursor_ && *cursor_ >= since) cursor_ = std::max(*cursor_, to);
}

}  // namespace waggle
