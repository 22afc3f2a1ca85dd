#include "agent/following/subscription_stream.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/glob.h"
#include "base/patience.h"

namespace waggle {
namespace {

// After more changes than this without a batch, a stream is loaded again instead.
constexpr std::size_t kInheritedListsMax = 64;

bool any_pattern_covers(const std::vector<std::string>& patterns, const std::string& glob) {
  return !glob.empty() && std::ranges::any_of(patterns, [&](const std::string& pattern) {
    return glob_covers(pattern, glob);
  });
}

// Keeps the last change of each key.
std::vector<Change> without_repeats(std::vector<Change> changes) {
  std::map<std::pair<bool, Key>, Change> latest;
  for (Change& change : changes) {
    std::pair name(change.record->ephemeral, change.key);
    latest.insert_or_assign(std::move(name), std::move(change));
  }
  changes.clear();
  for (auto& [name, change] : latest) changes.push_back(std::move(change));
  return changes;
}

}  // namespace

void SubscriptionStream::forget_cursor() {
  cursor_.reset();
  needed_ = {};
  inherited_.clear();
}

void SubscriptionStream::inherit(const SubscriptionStream& ended) {
  std::vector<Inherited> parts = ended.inherited_;
  if (ended.cursor_) parts.push_back({{}, *ended.cursor_});
  for (Inherited& part : parts) {
    if (cursor_ >= part.revision) continue;
    part.pattern_lists.push_back(ended.subscription_.patterns);
    inherited_.push_back(std::move(part));
  }
  std::size_t lists = 0;
  for (const Inherited& part : inherited_) lists += part.pattern_lists.size();
  if (lists > kInheritedListsMax) forget_cursor();
}

template <typename Matches>
std::optional<Revision> SubscriptionStream::cursor_where(Matches matches) const {
  if (!matches(subscription_.patterns)) return std::nullopt;
  std::optional<Revision> newest = cursor_;
  for (const Inherited& part : inherited_) {
    if (newest < part.revision && std::ranges::all_of(part.pattern_lists, matches))
      newest = part.revision;
  }
  return newest;
}

std::optional<Revision> SubscriptionStream::cursor_of(const Key& key) const {
  return cursor_where([&](const auto& patterns) { return selects_key(patterns, key); });
}

std::optional<Revision> SubscriptionStream::cursor_of_glob(const std::string& glob) const {
  return cursor_where([&](const auto& patterns) { return any_pattern_covers(patterns, glob); });
}

bool SubscriptionStream::covers_glob(const std::string& glob) const {
  return any_pattern_covers(subscription_.patterns, glob);
}

void SubscriptionStream::open(std::uint64_t id, bool snapshot) {
  exchange_ = {};
  exchange_.id = id;
  if (!snapshot) exchange_.since = cursor_.value_or(Revision());
}

bool SubscriptionStream::resume(std::uint64_t id, bool snapshot) {
  Exchange cut = std::exchange(exchange_, {});
  std::vector<Change>& staged = cut.batch.changes;
  // A new stream begins with all ephemeral keys.
  std::erase_if(staged, [](const Change& change) { return change.record->ephemeral; });
  const Revision base = cut.batch.snapshot ? cut.batch.at : cut.base;
  if (staged.empty() || (snapshot && !base)) return false;
  const Change& last = *std::ranges::max_element(staged, {}, [](const Change& change) {
    return std::tie(change.record->version, change.key);
  });
  exchange_.id = id;
  exchange_.since = Revision(last.record->version.value() - 1);
  exchange_.after = last.key;
  exchange_.base = base;
  exchange_.progress = cut.progress;
  exchange_.batch.changes = std::move(staged);
  return true;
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

void SubscriptionStream::reach(Revision revision) {
  needed_ = std::max(needed_, revision);
}

bool SubscriptionStream::fresh_enough(Instant now) const {
  const DeliveryOptions& options = subscription_.options;
  if (options.consistency == ConsistencyLevel::kTemporal) {
    return confirmed_at_ && now - *confirmed_at_ < options.max_staleness;
  }
  return options.consistency != ConsistencyLevel::kStrong;
}

std::optional<SubscriptionPoll> SubscriptionStream::next_poll(RequestId number,
                                                              const PollTiming& timing) {
  const auto [now, heartbeat, on_demand] = timing;
  Urgency urgency = on_demand ? Urgency::kNoPoll : Urgency::kOnChange;
  if (eager_) urgency = Urgency::kEager;
  if (!live() || confirmed_poll_ < awaited_poll_ || cursor_ < needed_)
    urgency = Urgency::kImmediate;
  const bool retry = now >= exchange_.retry_at;
  if (batch() != nullptr || (urgency <= exchange_.outstanding && !retry)) return std::nullopt;

  SubscriptionPoll poll;
  poll.request = number;
  poll.stream = id();
  poll.received = exchange_.received;
  poll.immediate = urgency == Urgency::kImmediate;
  poll.eager = eager_;
  // A retry is answered at once, and the answer leads to the next poll. If a refusal caused a
  // retry, that cycle would use up the rate limit for ever.
  poll.retry = std::exchange(exchange_.last_was_refused, false) ? exchange_.last_was_retry : retry;
  exchange_.last_was_retry = poll.retry;
  if (poll.received == 0) {
    poll.since = exchange_.since;
    poll.after = exchange_.after;
    poll.base = exchange_.base;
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
  if (poll != exchange_.last_poll || exchange_.outstanding == Urgency::kNoPoll) return;
  exchange_.retry_at = at;
  exchange_.last_was_refused = true;
}

void SubscriptionStream::on_update(const SubscriptionUpdate& update, Instant now) {
  if (update.sequence != exchange_.received + 1 || batch() != nullptr) return;
  exchange_.received = update.sequence;
  if (std::exchange(exchange_.outstanding, Urgency::kNoPoll) == Urgency::kImmediate) {
    exchange_.retry_delay = patience_after(now - exchange_.polled_at, kFirstRetry);
  }
  exchange_.retry_at = Instant::never();
  exchange_.last_was_refused = false;
  stage(update);
}

void SubscriptionStream::stage(const SubscriptionUpdate& update) {
  std::vector<Change> changes = std::move(exchange_.batch.changes);
  const bool resumed = !exchange_.after.empty();
  // The coordinator no longer knows all that has changed since the batch was cut short.
  if (resumed && update.snapshot) {
    changes.clear();
    exchange_.progress = {};
  }
  changes.insert(changes.end(), update.changes.begin(), update.changes.end());
  for (const Change& change : update.changes) exchange_.progress.done += wire_size(change);
  exchange_.progress.expected = exchange_.progress.done + update.remaining;
  exchange_.batch = update;
  exchange_.batch.changes =
      resumed && update.last ? without_repeats(std::move(changes)) : std::move(changes);
  if (!update.last && !update.snapshot) return;
  if (exchange_.base) exchange_.batch.snapshot = true;
  exchange_.after = {};
  exchange_.base = {};
}

void SubscriptionStream::finish_batch() {
  const SubscriptionUpdate done = std::exchange(exchange_.batch, {});
  cursor_ = std::max(cursor_.value_or(Revision()), done.at);
  exchange_.ephemeral_cursor = done.ephemeral_at;
  exchange_.live = true;
  exchange_.progress = {};
  inherited_.clear();
  eager_ = false;
  confirmed_poll_ = std::max(confirmed_poll_, done.poll);
  if (done.poll == exchange_.last_poll) confirmed_at_ = exchange_.polled_at;
}

void SubscriptionStream::skip_unchanged(Revision since, Revision to) {
  if (live() && cursor_ && *cursor_ >= since) cursor_ = std::max(*cursor_, to);
}

}  // namespace waggle
