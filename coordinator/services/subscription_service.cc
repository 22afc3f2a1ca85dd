#include "coordinator/services/subscription_service.h"

#include <algorithm>

#include "base/limits.h"
#include "coordinator/admission/rate_limiter.h"

namespace waggle::coord {
namespace {

// An update takes at most this share of a second's budget, so that others get their turn soon.
constexpr std::uint64_t kUpdatesPerBudgetSecond = 10;

std::size_t paced_update_bytes(std::size_t bytes, std::uint64_t budget) {
  return budget == 0 ? bytes : std::min<std::size_t>(bytes, budget / kUpdatesPerBudgetSecond);
}

bool is_listed(const std::vector<std::uint64_t>& streams, std::uint64_t id) {
  return std::ranges::find(streams, id) != streams.end();
}

}  // namespace

std::size_t SubscriptionService::on_poll(const Session& session, const SubscriptionPoll& poll) {
  if (!readers_.contains(session.id)) {
    readers_.emplace(session.id,
                     Reader{session.id, session.peer, session.agent, poll.total_bytes_per_second});
  }
  Reader& reader = readers_.at(session.id);
  if (poll.request > reader.newest_poll) {
    reader.newest_poll = poll.request;
    if (std::exchange(reader.open, poll.open_streams) != poll.open_streams)
      close_unlisted_streams(reader);
  }
  std::size_t scanned = 0;
  if (!reader.streams.contains(poll.stream)) {
    if (poll.received != 0 || !is_listed(reader.open, poll.stream)) return 0;
    scanned = open_stream(reader, session, poll);
  }
  Stream& stream = reader.streams.at(poll.stream);
  if (poll.received == stream.sent) {
    stream.unacknowledged = nullptr;
    if (!stream.poll || poll.request > stream.poll->request) stream.poll = poll;
    active_.insert(reader.session);
  } else if (poll.retry && stream.unacknowledged && poll.received + 1 == stream.sent) {
    step_.count("subscription_updates_repeated");
    step_.send(reader.peer, stream.unacknowledged);
    return stream.unacknowledged_bytes;
  }
  return scanned * kBytesPerItemScanned;
}

std::size_t SubscriptionService::open_stream(Reader& reader, const Session& session,
                                             const SubscriptionPoll& poll) {
  step_.count("subscriptions_opened");
  Stream stream{KeyStream(source_, session, poll), poll.options, limits::kChunkBytes};
  if (poll.update_bytes_max != 0) {
    stream.update_bytes = std::min<std::size_t>(stream.update_bytes, poll.update_bytes_max);
  }
  for (auto& [id, other] : reader.streams) {
    if (!stream.keys.overlaps(other.keys)) continue;
    stream.keys.disable_deltas();
    other.keys.disable_deltas();
  }
  for (const std::string& prefix : stream.keys.prefixes()) {
    index_.insert(prefix, {reader.session, poll.stream});
  }
  reader.scheduler.set_total_budget(reader.bytes_per_second);
  reader.scheduler.configure(poll.stream, poll.options);
  const std::size_t scanned = cut_batch(reader, stream, poll.request);
  reader.streams.emplace(poll.stream, std::move(stream));
  return scanned;
}

void SubscriptionService::close_unlisted_streams(Reader& reader) {
  std::erase_if(reader.streams, [&](const auto& entry) {
    if (is_listed(reader.open, entry.first)) return false;
    for (const std::string& prefix : entry.second.keys.prefixes()) {
      index_.erase(prefix, {reader.session, entry.first});
    }
    reader.scheduler.remove(entry.first);
    return true;
  });
}

void SubscriptionService::on_session_ended(const Session& ended, const Session* /*successor*/) {
  const auto found = readers_.find(ended.id);
  if (found == readers_.end()) return;
  found->second.open.clear();
  close_unlisted_streams(found->second);
  set_wake(found->second, Instant::never());
  active_.erase(ended.id);
  readers_.erase(found);
}

void SubscriptionService::on_changes(const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    index_.for_each_match(change.key.value(), [&](const auto& entry) {
      Reader& reader = readers_.at(entry.first);
      Stream& stream = reader.streams.at(entry.second);
      if (stream.keys.offer(change)) note_change(reader, stream);
    });
  }
}

void SubscriptionService::on_commit(const Commit& commit) {
  on_changes(commit.changes);
  if (!commit.cleared) return;
  for (auto& [session, reader] : readers_) {
    for (auto& [id, stream] : reader.streams) {
      stream.keys.require_snapshot();
      note_change(reader, stream);
    }
  }
}

void SubscriptionService::note_change(const Reader& reader, Stream& stream) {
  if (stream.changed_at != Instant::never()) return;
  stream.changed_at = step_.now();
  active_.insert(reader.session);
}

void SubscriptionService::flush() {
  for (const auto& [due, session] : timers_) {
    if (due > step_.now()) break;
    active_.insert(session);
  }
  for (const SessionId session : std::exchange(active_, {})) serve(readers_.at(session));
}

void SubscriptionService::serve(Reader& reader) {
  for (auto& [id, stream] : reader.streams) {
    if (!stream.poll) continue;
    const SubscriptionPoll& poll = *stream.poll;
    if (!poll.immediate && (stream.batch || stream.keys.has_changes())) {
      // The batch window runs from the first change, but priority ages only while a poll waits.
      const Instant earliest = step_.now() + Millis{-stream.options.batch_window.count};
      reader.scheduler.mark(id, {},
                            stream.batch ? step_.now() : std::max(stream.changed_at, earliest));
    } else if (poll.immediate || poll.retry ||
               (poll.eager && ledger_.head() > stream.keys.through())) {
      reader.scheduler.cancel(id, {});
      send_update(reader, id);
    } else if (poll.eager) {
      active_.insert(reader.session);
    }
  }
  reader.scheduler.drain(step_.now(), SIZE_MAX,
                         [&](StreamId id, std::monostate) { return send_update(reader, id); });
  set_wake(reader, reader.scheduler.next_due());
}

// Returns the number of keys scanned.
std::size_t SubscriptionService::cut_batch(const Reader& reader, Stream& stream, RequestId poll) {
  SubscriptionUpdate& batch = stream.batch.emplace(stream.keys.cut_batch(step_.now()));
  stream.changed_at = Instant::never();
  batch.last = true;
  batch.poll = poll;
  batch.applied = ledger_.writers().through(reader.agent);
  for (const auto& [id, other] : reader.streams) {
    if (other.keys.through() < batch.at && !other.keys.has_durable_changes()) {
      batch.unchanged.push_back({id, other.keys.through()});
    }
  }
  const std::size_t scanned = stream.keys.take_scan_cost();
  step_.count("subscription_keys_scanned", scanned);
  return scanned;
}

// Answers the stream's poll. Returns the size of the changes sent.
std::size_t SubscriptionService::send_update(Reader& reader, StreamId id) {
  Stream& stream = reader.streams.at(id);
  const SubscriptionPoll poll = std::exchange(stream.poll, std::nullopt).value();
  if (!stream.batch) cut_batch(reader, stream, poll.request);
  std::size_t max_bytes = stream.update_bytes;
  if (!poll.immediate) {
    max_bytes = paced_update_bytes(max_bytes, stream.options.bytes_per_second);
    max_bytes = paced_update_bytes(max_bytes, reader.bytes_per_second);
  }
  std::vector<Change> changes;
  const std::size_t bytes = stream.keys.take(max_bytes, changes);
  step_.choose_packing(changes);
  step_.count("subscription_changes", changes.size());

  SubscriptionUpdate update;
  DeliveryOptions pacing = stream.options;
  if (stream.keys.batch_open()) {
    // Frequency and batch window apply between batches, not within one.
    pacing.min_interval = pacing.batch_window = {};
    update.at = stream.batch->at;
    update.snapshot = stream.batch->snapshot;
    update.remaining = stream.keys.batch_bytes();
  } else {
    update = std::exchange(stream.batch, std::nullopt).value();
  }
  reader.scheduler.configure(id, pacing);
  update.session = reader.session;
  update.stream = id;
  update.sequence = ++stream.sent;
  update.changes = std::move(changes);
  stream.unacknowledged_bytes = bytes;
  stream.unacknowledged = make_message(std::move(update));
  step_.send(reader.peer, stream.unacknowledged);
  return bytes;
}

void SubscriptionService::set_wake(Reader& reader, Instant at) {
  timers_.erase({std::exchange(reader.wake_at, at), reader.session});
  if (at != Instant::never()) timers_.emplace(at, reader.session);
}

Instant SubscriptionService::next_wake() const {
  return timers_.empty() ? Instant::never() : timers_.begin()->first;
}

}  // namespace waggle::coord
