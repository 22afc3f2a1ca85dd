#include "agent/following/subscriptions.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"

namespace waggle {
namespace {

constexpr const char* kClaimStream = "";

std::unexpected<Error> not_subscribed(std::string_view what) {
  return failed(
      Code::kRejected,
      fmt::format("'{}' is outside this agent's subscriptions; subscribe to it first", what));
}

bool read_touches(const ReadCommand& read, const SubscriptionStream& stream) {
  if (!read.keys.empty()) {
    return std::ranges::any_of(read.keys, [&](const Key& key) { return stream.covers(key); });
  }
  return read.glob.empty() ||
         std::ranges::any_of(stream.subscription().patterns, [&](const std::string& pattern) {
           return globs_overlap(pattern, read.glob);
         });
}

}  // namespace

Subscriptions::Subscriptions(const PartialReplicaOptions& options, RequestId first_poll,
                             std::optional<Revision> stored, std::uint64_t stored_scope)
    : bytes_per_second_(options.bytes_per_second), next_poll_(first_poll) {
  for (const KeySubscription& subscription : options.subscriptions) {
    streams_.try_emplace(subscription.name, subscription, stored);
    initial_patterns_.insert(subscription.patterns.begin(), subscription.patterns.end());
  }
  update_scope();
  if (stored_scope != 0 && stored_scope != scope_) forget_cursors();
  KeySubscription claims;
  claims.options.priority = kHighestPriority;
  streams_.try_emplace(kClaimStream, claims, stored);
}

void Subscriptions::start(Instant now) {
  for (const auto& [name, stream] : streams_) set_expiry(stream.subscription(), now);
}

void Subscriptions::set_expiry(const KeySubscription& subscription, Instant now) {
  expiries_.erase(subscription.name);
  if (subscription.options.ttl > Millis{0})
    expiries_[subscription.name] = now + subscription.options.ttl;
}

void Subscriptions::update_scope() {
  std::set<std::string> patterns;
  for (const auto& [name, stream] : streams_) {
    patterns.insert(stream.subscription().patterns.begin(), stream.subscription().patterns.end());
  }
  // The next process will most likely start with the same patterns as this one did.
  if (std::ranges::includes(patterns, initial_patterns_)) patterns = initial_patterns_;
  CanonicalBytes bytes;
  for (const std::string_view pattern : patterns) bytes.text(pattern);
  scope_ = hash128(bytes.bytes()).low | 1U;
}

Status Subscriptions::put(const KeySubscription& subscription, Instant now) {
  if (Status valid = check_subscription(subscription); !valid) return valid;
  const auto old = streams_.extract(subscription.name);
  if (streams_.size() > limits::kSubscriptions) {
    return failed(Code::kRejected,
                  fmt::format("an agent can have at most {} subscriptions; combine their patterns",
                              limits::kSubscriptions));
  }
  const bool same_keys = old && old.mapped().subscription().patterns == subscription.patterns;
  SubscriptionStream stream(subscription, same_keys ? old.mapped().cursor() : std::nullopt);
  if (old) stream.inherit(old.mapped());
  if (old && (!same_keys || old.mapped().has_inherited())) hand_over_keys(old.mapped());
  stream.open(++last_stream_, !same_keys || !old.mapped().live());
  streams_.emplace(subscription.name, std::move(stream));
  set_expiry(subscription, now);
  update_scope();
  return {};
}

Status Subscriptions::remove(const std::string& name) {
  if (name == kClaimStream || !streams_.contains(name)) {
    return failed(Code::kNotFound, fmt::format("there is no subscription named '{}'", name));
  }
  hand_over_keys(streams_.extract(name).mapped());
  expiries_.erase(name);
  update_scope();
  return {};
}

// Shared keys may be newer than the cursors of the streams that still cover them.
void Subscriptions::hand_over_keys(const SubscriptionStream& ended) {
  for (auto& [name, other] : streams_) {
    if (!patterns_may_overlap(other.subscription().patterns, ended.subscription().patterns))
      continue;
    other.inherit(ended);
    other.open(++last_stream_, !other.live());
  }
}

std::vector<std::string> Subscriptions::expire(Instant now) {
  std::vector<std::string> expired;
  for (const auto& [name, at] : expiries_) {
    if (at <= now) expired.push_back(name);
  }
  std::erase_if(expired, [this](const std::string& name) { return !remove(name); });
  return expired;
}

std::vector<SubscriptionState> Subscriptions::list(Epoch epoch, Instant now) const {
  std::vector<SubscriptionState> states;
  for (const auto& [name, stream] : streams_) {
    if (name == kClaimStream) continue;
    SubscriptionState state{stream.subscription(), std::nullopt};
    if (const auto cursor = stream.cursor()) state.cursor = Cursor{epoch, *cursor};
    if (const auto expiry = expiries_.find(name); expiry != expiries_.end()) {
      state.subscription.options.ttl = std::max(expiry->second - now, Millis{1});
    }
    states.push_back(std::move(state));
  }
  return states;
}

bool Subscriptions::covers(const Key& key) const {
  return std::ranges::any_of(streams_, [&](const auto& entry) { return entry.second.covers(key); });
}

Status Subscriptions::check_covered(const Key& key) const {
  if (!covers(key)) return not_subscribed(key.value());
  return {};
}

Status Subscriptions::check_covered(const ReadCommand& read) const {
  for (const Key& key : read.keys) {
    if (Status covered = check_covered(key); !covered) return covered;
  }
  if (!read.keys.empty() || read.glob.empty()) return {};
  for (const auto& [name, stream] : streams_) {
    if (stream.covers_glob(read.glob)) return {};
  }
  return not_subscribed(read.glob);
}

std::optional<Revision> Subscriptions::cursor_of(const Key& key) const {
  bool covered = false;
  std::optional<Revision> newest;
  for (const auto& [name, stream] : streams_) {
    if (!stream.covers(key)) continue;
    covered = true;
    newest = std::max(newest, stream.cursor_of(key));
  }
  return covered ? newest : streams_.at(kClaimStream).cursor();
}

std::optional<Revision> Subscriptions::ephemeral_cursor_of(const Key& key) const {
  std::optional<Revision> newest;
  for (const auto& [name, stream] : streams_) {
    if (stream.covers(key))
      newest = std::max(newest.value_or(Revision()), stream.ephemeral_cursor());
  }
  return newest;
}

Revision Subscriptions::oldest_cursor() const {
  Revision oldest = streams_.at(kClaimStream).cursor().value_or(Revision());
  for (const auto& [name, stream] : streams_)
    oldest = std::min(oldest, stream.cursor().value_or(oldest));
  return oldest;
}

bool Subscriptions::all_loaded() const {
  return std::ranges::all_of(streams_,
                             [](const auto& entry) { return entry.second.cursor().has_value(); });
}

bool Subscriptions::overtaken(const SubscriptionStream& stream, Revision revision) const {
  return std::ranges::any_of(streams_, [&](const auto& entry) {
    return (entry.second.cursor() > revision || entry.second.has_inherited()) &&
           patterns_may_overlap(entry.second.subscription().patterns,
                                stream.subscription().patterns);
  });
}

bool Subscriptions::aligned() const {
  const Revision oldest = oldest_cursor();
  return std::ranges::all_of(streams_, [&](const auto& entry) {
    return entry.second.cursor() == oldest && !entry.second.has_inherited();
  });
}

Result<std::optional<Revision>> Subscriptions::await_read(const ReadCommand& read, RequestId poll,
                                                          Instant now) {
  if (const Status covered = check_covered(read); !covered) return std::unexpected(covered.error());
  bool ready = true;
  std::optional<Revision> at = Revision(UINT64_MAX);
  std::optional<Revision> whole_glob_at;
  for (auto& [name, stream] : streams_) {
    if (!read_touches(read, stream)) continue;
    if (!stream.fresh_enough(now) && !stream.await_confirmation(poll)) ready = false;
    if (!read.internal && stream.cursor().value_or(read_floor_) < read_floor_) {
      stream.reach(read_floor_);
      ready = false;
    }
    if (!read.keys.empty()) continue;
    stream.await_revision(read.at_least);
    at = std::min(at, stream.cursor());
    whole_glob_at = std::max(whole_glob_at, stream.cursor_of_glob(read.glob));
  }
  for (const Key& key : read.keys) {
    if (!await_revision(key, read.at_least)) ready = false;
    at = std::min(at, cursor_of(key));
  }
  at = std::max(at, whole_glob_at);
  return ready && at >= read.at_least ? at : std::nullopt;
}

bool Subscriptions::await_revision(const Key& key, Revision revision) {
  if (cursor_of(key) >= revision) return true;
  if (!covers(key)) return streams_.at(kClaimStream).await_revision(revision);
  for (auto& [name, stream] : streams_) {
    if (stream.covers(key)) stream.await_revision(revision);
  }
  return false;
}

bool Subscriptions::await_confirmation(RequestId poll) {
  bool confirmed = true;
  for (auto& [name, stream] : streams_) confirmed = stream.await_confirmation(poll) && confirmed;
  return confirmed;
}

void Subscriptions::reach(Revision revision) {
  for (auto& [name, stream] : streams_) stream.reach(revision);
}

void Subscriptions::begin_session(bool snapshot, bool resume) {
  joining_ = true;
  for (auto& [name, stream] : streams_) {
    ++last_stream_;
    // The coordinator tells a lost claim only to a stream on which it has sent the claim.
    const bool resumed = resume && name != kClaimStream && stream.resume(last_stream_, snapshot);
    if (!resumed) stream.open(last_stream_, snapshot);
  }
}

Progress Subscriptions::progress() const {
  Progress all;
  for (const auto& [name, stream] : streams_) {
    all.done += stream.progress().done;
    all.expected += stream.progress().expected;
  }
  return all;
}

void Subscriptions::forget_cursors() {
  read_floor_ = {};
  for (auto& [name, stream] : streams_) stream.forget_cursor();
}

std::vector<SubscriptionPoll> Subscriptions::take_polls(const PollTiming& timing) {
  std::vector<SubscriptionPoll> polls;
  for (auto& [name, stream] : streams_) {
    std::optional<SubscriptionPoll> poll = stream.next_poll(next_poll_, timing);
    if (!poll) continue;
    next_poll_ = next_poll_.next();
    poll->total_bytes_per_second = bytes_per_second_;
    for (const auto& entry : streams_) poll->open_streams.push_back(entry.second.id());
    polls.push_back(*std::move(poll));
  }
  return polls;
}

void Subscriptions::retry_at(RequestId poll, Instant at) {
  for (auto& [name, stream] : streams_) stream.retry_at(poll, at);
}

Instant Subscriptions::next_wake(bool attached) const {
  Instant wake = Instant::never();
  for (const auto& [name, at] : expiries_) wake = std::min(wake, at);
  if (!attached) return wake;
  for (const auto& [name, stream] : streams_) wake = std::min(wake, stream.next_wake());
  return wake;
}

void Subscriptions::on_update(const SubscriptionUpdate& update, Instant now) {
  for (auto& [name, stream] : streams_) {
    if (stream.id() == update.stream) stream.on_update(update, now);
  }
}

std::vector<SubscriptionStream*> Subscriptions::ready_streams() {
  std::vector<SubscriptionStream*> ready;
  for (auto& [name, stream] : streams_) {
    if (stream.batch() != nullptr) ready.push_back(&stream);
  }
  if (joining_ && ready.size() < streams_.size()) return {};
  joining_ = false;
  std::ranges::sort(ready, {}, [](const SubscriptionStream* stream) {
    return std::pair(stream->batch()->at, stream->id());
  });
  return ready;
}

void Subscriptions::finish_batch(SubscriptionStream& stream) {
  const SubscriptionUpdate& batch = *stream.batch();
  for (auto& [name, other] : streams_) {
    const auto notice = std::ranges::find(batch.unchanged, other.id(), &UnchangedStream::stream);
    if (notice != batch.unchanged.end()) other.skip_unchanged(notice->since, batch.at);
  }
  stream.finish_batch();
}

}  // namespace waggle
