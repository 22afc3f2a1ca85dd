#include "coordinator/services/publisher.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "base/limits.h"
#include "features/claims/claim_record.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/messages/rounds.h"

namespace waggle::coord {
namespace {

constexpr Millis kResubscribeDelay{250};
constexpr std::size_t kLongFormBytes = 256;  // that a change takes beyond the compact form

// The net changes of consecutive commits, which must outlive this object.
class NetChanges {
 public:
  // Splitting the changes of a single key would only send it more often.
  [[nodiscard]] bool has_room_for(const std::vector<Change>& changes) const {
    std::size_t total = bytes_;
    for (const Change& change : changes) total += wire_size(change.key, *change.record);
    if (total <= limits::kUpdateBytes) return true;
    for (const Change& change : changes) {
      const auto known = by_key_.find(change.key.value());
      if (known == by_key_.end()) continue;
      if (changes.size() == 1 && by_key_.size() == 1) return true;
      total -= known->second.bytes;
    }
    return total <= limits::kUpdateBytes;
  }

  void add(std::vector<Change>& changes) {
    for (Change& change : changes) {
      Net& net = by_key_.try_emplace(change.key.value(), Net{&change}).first->second;
      const std::size_t size = wire_size(change.key, *change.record);
      bytes_ = bytes_ + size - std::exchange(net.bytes, size);
      if (net.first == &change)
        order_.push_back(&change);
      else
        net.first->record = std::move(change.record);
    }
  }

  // Each key's last record, with the base of its first change. Leaves this object empty.
  [[nodiscard]] std::vector<Change> take(bool sort) {
    by_key_.clear();
    bytes_ = 0;
    if (sort) std::ranges::stable_sort(order_, {}, &Change::key);
    std::vector<Change> changes;
    changes.reserve(order_.size());
    for (Change* change : order_) changes.push_back(std::move(*change));
    order_.clear();
    return changes;
  }

 private:
  struct Net {
    Change* first;
    std::size_t bytes = 0;
  };

  std::size_t bytes_ = 0;
  std::unordered_map<std::string_view, Net> by_key_;
  std::vector<Change*> order_;
};

// True if the commit opens or closes a proposal, or hands a claim over.
bool has_deadline(const Commit& commit) {
  return std::ranges::any_of(commit.changes, [](const Change& change) {
    const std::string& key = change.key.value();
    if (!is_claim_key(key)) return key.starts_with(kProposalKeys) && change.record->live();
    const std::optional<Claim> claim = claim_of(change.key, *change.record);
    return claim && !claim->handed_by.empty();
  });
}

// Each update must acknowledge exactly the writes that it contains.
std::vector<Applied> applied_in(std::span<const Commit> commits) {
  std::map<std::pair<std::string_view, Incarnation>, Seq> through;
  for (const Commit& commit : commits)
    if (const Applied& by = commit.by; by.seq_through)
      through[{by.agent.value(), by.incarnation}] = by.seq_through;
  std::vector<Applied> applied;
  for (const auto& [who, seq] : through) applied.push_back({AgentId(who.first), who.second, seq});
  return applied;
}

bool is_own_put(const Session& member, const Record& record) {
  const Writer& by = record.writer;
  return record.as_put && by.agent == member.agent &&
         (by.incarnation == member.process ||
          std::ranges::count(member.resumed, by.incarnation) > 0);
}

bool can_omit_own_values(const Session& member, const std::vector<Change>& changes) {
  if (member.role != Role::kMember) return false;
  std::size_t saved = 0;
  for (const Change& change : changes)
    if (is_own_put(member, *change.record)) saved += size_of(*change.record->value);
  return saved >= changes.size() * kLongFormBytes;
}

}  // namespace

void omit_own_values(const Session& member, std::vector<Change>& changes) {
  if (!can_omit_own_values(member, changes)) return;
  for (Change& change : changes) {
    if (!is_own_put(member, *change.record)) continue;
    auto header = std::make_shared<Record>(*change.record);
    header->value.reset();
    change = {change.key, std::move(header), {}, std::make_shared<const Delta>()};
  }
}

Publisher::Publisher(StepContext& step, Ledger& ledger, const ReadFilter& filter)
    : step_(step), ledger_(ledger), filter_(filter) {
  ledger_.set_audience([this] { return !relay_all_.empty() || has_followers(); });
}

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
  step_.emit(Broadcast{ledger_.id(), message, Packing::kLz4});
  const auto* update = get_if<StateUpdate>(message.get());
  for (const auto& [id, peer] : relay_all_) {
    const Session* const session = update != nullptr ? step_.sessions().by_id(id) : nullptr;
    if (session == nullptr ||
        std::ranges::count(update->applied, session->agent, &Applied::agent) == 0 ||
        !can_omit_own_values(*session, update->changes)) {
      step_.send(peer, message);
      continue;
    }
    StateUpdate for_writer = *update;
    omit_own_values(*session, for_writer.changes);
    step_.send(peer, make_message(std::move(for_writer)));
  }
  if (!holds_alternative<StateRequest>(*message)) return;
  for (const auto& [session, peer] : relay_rounds_) step_.send(peer, message);
}

bool Publisher::include_result(const Session& member, const OfferResult& result) {
  const auto is_in_update = [this](const OfferOutcome& outcome) {
    // A report has no id, and its outcome could not be repeated if the update were lost.
    return outcome.hlc != Hlc{} && outcome.reason == Reason::kNone && outcome.text.empty() &&
           outcome.version == ledger_.head() && filter_.is_public(outcome.key);
  };
  if (!member.options.broadcast_results || !result.merged.empty() ||
      !std::ranges::all_of(result.outcomes, is_in_update))
    return false;
  std::vector<std::uint64_t>& tags = settled_offers_[ledger_.head()];
  for (const OfferOutcome& outcome : result.outcomes)
    tags.push_back(offer_tag(member.agent, outcome.key, outcome.hlc) |
                   std::uint64_t{std::to_underlying(outcome.fate)} << 1 | (outcome.took ? 1U : 0U));
  return true;
}

void Publisher::publish(Ledger::Group group) {
  const std::set<Revision> split_points = std::exchange(split_points_, {});
  std::vector<Commit>& commits = group.commits;
  if (commits.empty()) return;
  if (!relay_rounds_.empty() && std::ranges::any_of(commits, has_deadline)) wake_interval_agents();
  // A round or a clear gets its own update, which names it.
  const auto alone = [&](std::size_t i) { return commits[i].round || commits[i].cleared; };
  std::size_t first = 0;
  NetChanges net;
  for (std::size_t i = 0; i < commits.size(); ++i) {
    const bool split = split_points.contains(Revision(commits[i].revision.value() - 1));
    if (i > first && (alone(i) || alone(i - 1) || split || !net.has_room_for(commits[i].changes))) {
      const auto range = std::span(commits).subspan(first, i - first);
      publish_range(range, net.take(range.size() > 1), applied_in(range));
      first = i;
    }
    net.add(commits[i].changes);
  }
  const auto rest = std::span(commits).subspan(first);
  publish_range(rest, net.take(rest.size() > 1), std::move(group.applied));
}

// Such an agent receives no other heartbeat broadcast, and syncs when it gets this one.
void Publisher::wake_interval_agents() {
  const MessagePtr heartbeat =
      make_message(Heartbeat{ledger_.id(), step_.start_id(), last_broadcast_,
                             step_.epoch(ledger_.id()), ledger_.head(), filter_.public_digest()});
  for (const auto& [id, peer] : relay_rounds_) {
    const Session* const session = step_.sessions().by_id(id);
    if (session != nullptr && session->options.interval) step_.send(peer, heartbeat);
  }
}

bool Publisher::has_followers() const {
  return step_.sessions().has_holder(ledger_.id());
}

void Publisher::publish_range(std::span<const Commit> commits, std::vector<Change> changes,
                              std::vector<Applied> applied) {
  StateUpdate update;
  update.epoch = step_.epoch(ledger_.id());
  update.from = Revision(commits.front().revision.value() - 1);
  update.to = commits.back().revision;
  update.round = commits.front().round;
  update.cleared = commits.front().cleared;
  update.applied = std::move(applied);
  update.changes = std::move(changes);
  update.elided = filter_.remove_unreadable(*filter_.public_rights(), update.changes);
  if (auto tags = settled_offers_.extract(update.to))
    update.settled_offers = std::move(tags.mapped());
  std::ranges::sort(update.settled_offers);
  step_.choose_packing(update.changes);
  broadcast(std::move(update));
}

void Publisher::send_heartbeat_if_due(Revision ephemeral_head) {
  if (step_.now() < next_wake()) return;
  next_heartbeat_ = step_.now() + Millis{step_.options().beat.interval_millis};
  Heartbeat heartbeat;
  heartbeat.epoch = step_.epoch(ledger_.id());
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
  return has_followers() ? next_heartbeat_ : Instant::never();
}

}  // namespace waggle::coord
