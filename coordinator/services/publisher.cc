#include "coordinator/services/publisher.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <unordered_map>

#include "base/limits.h"

namespace waggle::coord {
namespace {

constexpr Millis kResubscribeDelay{250};

// The size of an update that holds each key once. The keys must outlive this object.
class UpdateSize {
 public:
  void add(const std::vector<Change>& changes) {
    for (const Change& change : changes) {
      const std::size_t size = wire_size(change.key, *change.record);
      std::size_t& counted = by_key_[change.key.value()];
      if (size <= counted) continue;
      bytes_ += size - counted;
      counted = size;
    }
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  std::size_t bytes_ = 0;
  std::unordered_map<std::string_view, std::size_t> by_key_;
};

}  // namespace

void Publisher::open_channel() {
  channel_requested_ = true;
  step_.emit(OpenChannel{ledger_.id(), ledger_.state().row().channel});
}

void Publisher::on_channel_opened(const std::string& channel) {
  channel_ = channel;
  ledger_.set_channel(channel);
}

void Publisher::on_channel_failed() {
  channel_requested_ = false;  // the next sweep retries
  channel_.clear();
}

void Publisher::set_relay(const Session& session, RelayMode mode) {
  relay_all_.erase(session.id);
  relay_rounds_.erase(session.id);
  if (mode == RelayMode::kAll) relay_all_.emplace(session.id, session.peer);
  if (mode == RelayMode::kRounds) relay_rounds_.emplace(session.id, session.peer);
}

void Publisher::on_session_ended(const Session& ended, const Session* /*successor*/) {
  set_relay(ended, RelayMode::kNone);
}

void Publisher::send_to_all(const MessagePtr& message) {
  step_.emit(Broadcast{ledger_.id(), message});
  for (const auto& [session, peer] : relay_all_) step_.send(peer, message);
  if (!std::holds_alternative<StateRequest>(*message)) return;
  for (const auto& [session, peer] : relay_rounds_) step_.send(peer, message);
}

void Publisher::publish(Ledger::Group group) {
  const std::set<Revision> split_points = std::exchange(split_points_, {});
  std::vector<Commit>& commits = group.commits;
  if (commits.empty()) return;
  // A round or a clear gets its own update, which names it.
  const auto alone = [&](std::size_t i) { return commits[i].round || commits[i].cleared; };
  std::size_t first = 0;
  UpdateSize size;
  for (std::size_t i = 0; i < commits.size(); ++i) {
    size.add(commits[i].changes);
    const bool full = size.bytes() > limits::kUpdateBytes;
    const bool split = split_points.contains(Revision(commits[i].revision.value() - 1));
    if (i > first && (alone(i) || alone(i - 1) || split || full)) {
      // Each update must acknowledge exactly the writes that it contains.
      std::map<std::pair<AgentId, Incarnation>, Seq> through;
      for (std::size_t n = first; n < i; ++n) {
        const Applied& by = commits[n].by;
        if (by.seq_through) through[{by.agent, by.incarnation}] = by.seq_through;
      }
      std::vector<Applied> within;
      for (const auto& [who, seq] : through) within.push_back({who.first, who.second, seq});
      publish_range(commits, first, i, std::move(within));
      first = i;
      size = {};
      size.add(commits[i].changes);
    }
  }
  publish_range(commits, first, commits.size(), std::move(group.applied));
}

void Publisher::publish_range(std::vector<Commit>& commits, std::size_t first, std::size_t last,
                              std::vector<Applied> applied) {
  StateUpdate update;
  update.epoch = step_.epoch();
  update.from = Revision(commits[first].revision.value() - 1);
  update.to = commits[last - 1].revision;
  update.round = commits[first].round;
  update.cleared = commits[first].cleared;
  update.applied = std::move(applied);
  if (last - first == 1) {
    update.changes = std::move(commits[first].changes);
  } else {
    std::map<Key, RecordPtr> latest;
    for (std::size_t i = first; i < last; ++i)
      for (Change& change : commits[i].changes)
        latest.insert_or_assign(std::move(change.key), std::move(change.record));
    update.changes.reserve(latest.size());
    for (auto& [key, record] : latest) update.changes.push_back({key, std::move(record)});
  }
  update.elided = filter_.remove_unreadable(*filter_.public_rights(), update.changes);
  for (Change& change : update.changes)
    change.base = ledger_.state().held_at(change.key, update.from, *change.record);
  step_.choose_packing(update.changes);
  broadcast(std::move(update));
}

void Publisher::send_heartbeat_if_due(Revision ephemeral_head) {
  if (step_.now() < next_wake()) return;
  next_heartbeat_ = step_.now() + Millis{step_.options().beat.interval_millis};
  if (!std::any_of(
          step_.sessions().all().begin(), step_.sessions().all().end(), [&](const auto& entry) {
            return entry.second.swarm == ledger_.id() && entry.second.role != Role::kClient;
          }))
    return;
  Heartbeat heartbeat;
  heartbeat.epoch = step_.epoch();
  heartbeat.head = ledger_.head();
  heartbeat.digest = filter_.public_digest();
  heartbeat.ephemeral = ephemeral_head;
  broadcast(std::move(heartbeat));
}

void Publisher::on_resubscribed() {
  next_heartbeat_ = std::min(next_heartbeat_, step_.now() + kResubscribeDelay);
}

void Publisher::restore() {
  open_channel();
}

void Publisher::sweep() {
  if (channel_.empty() && !channel_requested_) open_channel();
}

Instant Publisher::next_wake() const {
  return step_.sessions().size() > 0 ? next_heartbeat_ : Instant::never();
}

}  // namespace waggle::coord
