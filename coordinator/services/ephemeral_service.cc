#include "coordinator/services/ephemeral_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/state/record_terms.h"

namespace waggle::coord {

void for_each_frame(std::vector<Change> changes,
                    const std::function<void(std::vector<Change>, bool)>& each) {
  std::vector<Change> piece;
  std::size_t bytes = 0;
  for (Change& change : changes) {
    const std::size_t size = wire_size(change.key, *change.record);
    if (!piece.empty() && bytes + size > limits::kUpdateBytes) {
      each(std::exchange(piece, {}), false);
      bytes = 0;
    }
    bytes += size;
    piece.push_back(std::move(change));
  }
  each(std::move(piece), true);
}

void EphemeralService::on_write(Session& session, const EphemeralWrite& write) {
  if (write.number == session.ephemeral_number && session.ephemeral_result) {
    step_.count("ephemeral_writes_repeated");
    step_.send(session.peer, session.ephemeral_result);
    return;
  }
  // Either a delayed duplicate, or the peer did not wait for its previous result.
  if (write.number != session.ephemeral_number + 1) {
    step_.count("ignored_ephemeral_writes");
    return;
  }
  EphemeralResult result;
  result.session = session.id;
  result.number = session.ephemeral_number = write.number;
  for (const EphemeralEntry& entry : write.entries)
    if (std::optional<EphemeralRefusal> refused = apply(session, entry))
      result.refused.push_back(*std::move(refused));
    else
      writers_.on_applied(session, entry);
  result.at = keys_.at();
  session.ephemeral_result = make_message(std::move(result));
  step_.send(session.peer, session.ephemeral_result);
}

std::optional<EphemeralRefusal> EphemeralService::apply(const Session& session,
                                                        const EphemeralEntry& entry) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    step_.count("ephemeral_writes_refused");
    return EphemeralRefusal{entry.key, code, reason, std::move(text)};
  };
  const RecordPtr before = keys_.find(entry.key);
  if (std::optional<WriteRefusal> refusal = rules_.check_ephemeral(session, entry, before.get()))
    return refused(refusal->code, refusal->reason, std::move(refusal->text));
  if (writers_.is_superseded(session, entry))
    return refused(Code::kStale, Reason::kNone,
                   "the write was not repeated after the reconnect, because another writer may "
                   "have deleted or replaced the key; write it again if it still applies");
  const Writer writer{session.writer(), session.process, {}};
  if (!entry.value) {
    keys_.erase(entry.key, writer, step_.wall_millis());
    return std::nullopt;
  }
  const std::optional<std::int64_t> ttl =
      effective_ttl(step_.policy(entry.key.value()), entry.metadata);
  const bool owned = session.role == Role::kMember;
  const std::int64_t left = ttl.value_or(0) - entry.age_millis;
  if (ttl && left <= 0)
    return refused(
        Code::kStale, Reason::kNone,
        fmt::format(
            "the write expired before it arrived: it is {} ms old and its time to live is {} ms",
            entry.age_millis, *ttl));
  Record record;
  record.value = *entry.value;
  record.commit_wall_millis = step_.wall_millis();
  record.writer = writer;
  record.metadata = entry.metadata;
  record.content = content_hash(*record.value);
  const std::size_t others = keys_.bytes() - (before ? wire_size(entry.key, *before) : 0);
  if (others + wire_size(entry.key, record) > limits::kEphemeralBytes)
    return refused(Code::kOverloaded, Reason::kStateFull,
                   fmt::format("the swarm's ephemeral keys have {} bytes, at most {} are allowed; "
                               "delete some, or make them durable",
                               keys_.bytes(), limits::kEphemeralBytes));
  step_.count("ephemeral_writes");
  step_.add_group_bytes(wire_size(entry.key, record));
  keys_.put(entry.key, std::move(record), owned ? session.id : SessionId(),
            ttl ? step_.now() + Millis{left} : Instant::never());
  return std::nullopt;
}

void EphemeralService::merge_into_listing(const ListQuery& list, QueryResult& result) const {
  if (keys_.size() == 0) return;
  const std::size_t limit = list.limit == 0 ? SIZE_MAX : list.limit;
  std::optional<Key> last;
  if (result.more && !result.changes.empty()) last = result.changes.back().key;
  // One extra key shows whether another page follows.
  const KeyScan scan = list.scan();
  std::vector<Change> more = keys_.list(scan, last, std::max(limit, limit + 1));
  if (list.keys_only)
    for (Change& change : more) change.record = nullptr;
  std::size_t bytes = 0;
  for (const Change& change : result.changes) bytes += listed_bytes(change);
  std::vector<Change> both;
  both.reserve(result.changes.size() + more.size());
  std::ranges::merge(
      result.changes, more, std::back_inserter(both),
      [&](const Key& a, const Key& b) { return scan.precedes(a, b); }, &Change::key, &Change::key);
  std::size_t taken = std::min(limit, both.size());
  // Return at least one key, and at most one chunk more than the durable page.
  std::size_t page = 0;
  for (std::size_t i = 0; i < taken; ++i) {
    page += listed_bytes(both[i]);
    if (i > 0 && page > bytes + limits::kChunkBytes) taken = i;
  }
  if (both.size() > taken) {
    both.resize(taken);
    result.more = true;
  }
  result.changes = std::move(both);
}

void EphemeralService::sweep() {
  keys_.expire(step_.now(), step_.wall_millis());
  writers_.sweep(keys_);
}

// Ephemeral keys are broadcast, so those that have become private must go.
void EphemeralService::on_access_changed() {
  for (const Change& change : keys_.list({}, std::nullopt, SIZE_MAX))
    if (!filter_.is_public(change.key))
      keys_.erase(change.key, change.record->writer, step_.wall_millis());
}

void EphemeralService::on_session_ended(const Session& ended, const Session* successor) {
  if (is_reconnect(ended, successor)) {
    keys_.hand_over(ended.id, successor->id);
  } else {
    keys_.end(ended.id, step_.wall_millis());
  }
}

void EphemeralService::flush() {
  std::optional<EphemeralKeys::News> news = keys_.take_news();
  if (!news) return;
  if (observer_) observer_(news->changes);
  step_.choose_packing(news->changes);
  Revision from = news->from;
  for_each_frame(std::move(news->changes), [&](std::vector<Change> changes, bool last) {
    EphemeralUpdate update;
    update.from = from;
    update.to = last ? news->to : changes.back().record->version;
    from = update.to;
    update.changes = std::move(changes);
    publisher_.broadcast(std::move(update));
  });
}

}  // namespace waggle::coord
