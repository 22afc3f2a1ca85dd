#include "coordinator/state/swarm_state.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/glob.h"
#include "coordinator/state/record_terms.h"
#include "protocol/keys/keyspace.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {
namespace {

bool has_shares(const Record& record) {
  return record.merge_state && !record.merge_state->shares.empty();
}

}  // namespace

SwarmState::SwarmState(SwarmRow row) : row_(std::move(row)) {}

Hlc SwarmState::restore(RecordTable records) {
  records_ = std::move(records);
  Hlc latest;
  for (const auto& [key, slot] : records_.by_key()) {
    const RecordPtr record = records_.record(slot);
    place(key, *record);
    latest = std::max({latest, record->hlc, record->stamp()});
  }
  return latest;
}

SwarmRow SwarmState::stored_row() const {
  SwarmRow row = row_;
  row.digest = digest_;
  return row;
}

RecordPtr SwarmState::find(const Key& key) const {
  const RecordTable::Item* item = records_.find(key);
  return item == nullptr ? nullptr : records_.record(item->second);
}

RecordTable::Replaced SwarmState::replace(const Key& key, const RecordPtr& record) {
  RecordTable::Replaced replaced = records_.put(key, record);
  if (replaced.record) displace(key, *replaced.record);
  place(key, *record);
  return replaced;
}

void SwarmState::place(const Key& key, const Record& record) {
  digest_ += digest_part(key, record);
  bytes_ += wire_size(key, record);
  for (const Stub& stub : stubs_in(key.value(), register_in(&record))) detached_bytes_ += stub.size;
  if (!record.live()) {
    auto& index = record.version <= row_.floor && has_shares(record) ? old_counters_ : tombstones_;
    index.emplace_hint(index.end(), record.version, key);
  }
  if (!record.live() && !is_counted_key(key.value()))
    uncounted_tombstones_.emplace_hint(uncounted_tombstones_.end(), record.version, key);
  if (owned_) note_owner(key, record, true);
  if (std::optional<End> end = end_of(key, record)) ends_.insert(*std::move(end));
}

void SwarmState::displace(const Key& key, const Record& record) {
  digest_ -= digest_part(key, record);
  bytes_ -= wire_size(key, record);
  for (const Stub& stub : stubs_in(key.value(), register_in(&record))) detached_bytes_ -= stub.size;
  if (owned_) note_owner(key, record, false);
  if (const std::optional<End> end = end_of(key, record)) ends_.erase(*end);
  if (!record.live() && tombstones_.erase({record.version, key}) == 0)
    old_counters_.erase({record.version, key});
  if (!record.live() && !is_counted_key(key.value()))
    uncounted_tombstones_.erase({record.version, key});
}

void SwarmState::note_owner(const Key& key, const Record& record, bool comes) {
  if (!record.live() || is_own_key(key.value())) return;
  const auto owned = owned_->try_emplace(quota_owner(record)).first;
  owned->second += comes ? 1 : UINT64_MAX;
  if (owned->second == 0) owned_->erase(owned);
}

void SwarmState::count_owners() {
  owned_.emplace();
  for (const auto& [key, slot] : records_.by_key()) note_owner(key, *records_.record(slot), true);
}

std::uint64_t SwarmState::owned_by(const AgentId& agent) const {
  WAGGLE_CHECK(owned_.has_value());
  const auto owned = owned_->find(owner_name(agent));
  return owned == owned_->end() ? 0 : owned->second;
}

std::optional<SwarmState::End> SwarmState::end_of(const Key& key, const Record& record) const {
  if (!record.live() || is_own_key(key.value())) return std::nullopt;
  const Policy* policy = mortality_ != nullptr ? &mortality_->of(key.value()) : nullptr;
  const std::optional<std::int64_t> ttl = policy != nullptr && !policy->ephemeral
                                              ? effective_ttl(*policy, record.metadata)
                                              : ttl_millis_of(record.metadata);
  if (!ttl) return std::nullopt;
  return End{record.commit_wall_millis + *ttl, key};
}

void SwarmState::note_ends(const Policies& policies) {
  mortality_ = &policies;
  ends_.clear();
  for (const auto& [key, slot] : records_.by_key())
    if (std::optional<End> end = end_of(key, *records_.record(slot))) ends_.insert(*std::move(end));
}

std::vector<SwarmState::End> SwarmState::ended(const End& after, std::int64_t wall_millis,
                                               std::size_t most) const {
  std::vector<End> ended;
  for (auto end = ends_.upper_bound(after); end != ends_.end() && ended.size() < most; ++end) {
    if (end->wall_millis > wall_millis) break;
    ended.push_back(*end);
  }
  return ended;
}

RecordTable::Replaced SwarmState::apply(const Change& change, Revision published) {
  WAGGLE_CHECK(change.record->version == row_.head.next(), "a record of another revision");
  RecordTable::Replaced replaced = replace(change.key, change.record);
  if (!replaced.record) return replaced;
  if (!change.record->live())
    earlier_.forget(change.key);
  else if (replaced.record->version > published &&
           EarlierVersions::is_useful_base(*replaced.record))
    earlier_.skip(change.key, *replaced.record);
  else
    earlier_.add(change.key, replaced.record);
  return replaced;
}

void SwarmState::amend(const Key& key, RecordPtr record, std::vector<Row>& rows) {
  RecordPtr previous = replace(key, record).record;
  WAGGLE_CHECK(previous && previous->version == record->version &&
               previous->content == record->content);
  rows.emplace_back(RecordRow{id(), key, std::move(record), std::move(previous)});
}

void SwarmState::forget(const Key& key, std::vector<Row>& rows) {
  const RecordTable::Item& item = *records_.find(key);
  rows.emplace_back(ForgetRow{id(), key, item.second.version()});
  displace(key, *records_.record(item.second));
  earlier_.forget(key);
  records_.erase(item);
}

void SwarmState::clear(Hlc hlc, const std::function<void(const Key&, const Record&)>& on_removed) {
  for (const auto& [key, slot] : records_.by_key()) on_removed(key, *records_.record(slot));
  // At once: key by key it takes several times as long, and nobody is served meanwhile.
  tombstones_.clear();
  uncounted_tombstones_.clear();
  old_counters_.clear();
  records_ = {};
  ends_.clear();
  if (owned_) owned_->clear();
  earlier_.forget_all();
  digest_ = {};
  bytes_ = detached_bytes_ = 0;
  row_.head = row_.head.next();
  row_.floor = row_.cleared = row_.head;
  row_.floor_hlc = row_.cleared_hlc = hlc;
}

std::vector<Key> SwarmState::raise_floor(Revision floor, std::uint64_t most,
                                         std::vector<Row>& rows) {
  WAGGLE_CHECK(floor <= row_.head, "a floor above the head");
  std::vector<Key> forgotten;
  while (!tombstones_.empty() && tombstones_.begin()->first <= floor) {
    const Revision version = tombstones_.begin()->first;
    // Never between the tombstones of one commit, so a floor is a revision whose deletions are all
    // forgotten or all kept.
    if (forgotten.size() >= most && row_.floor != version) return forgotten;
    const RecordPtr tombstone = find(tombstones_.begin()->second);
    row_.floor_hlc = std::max({row_.floor_hlc, tombstone->hlc, tombstone->stamp()});
    row_.floor = std::max(row_.floor, version);
    if (has_shares(*tombstone))
      old_counters_.insert(tombstones_.extract(tombstones_.begin()));
    else
      forget(forgotten.emplace_back(tombstones_.begin()->second), rows);
  }
  row_.floor = std::max(row_.floor, floor);
  return forgotten;
}

std::vector<Key> SwarmState::forget_uncounted_tombstones(std::uint64_t count,
                                                         std::vector<Row>& rows) {
  WAGGLE_CHECK(count <= uncounted_tombstones_.size());
  std::vector<Key> forgotten;
  while (forgotten.size() < count) {
    forgotten.push_back(uncounted_tombstones_.begin()->second);
    forget(forgotten.back(), rows);
  }
  return forgotten;
}

std::vector<Key> SwarmState::forget_old_counters(std::uint64_t kept, std::vector<Row>& rows) {
  std::vector<Key> forgotten;
  while (old_counters_.size() > kept)
    forget(forgotten.emplace_back(old_counters_.begin()->second), rows);
  return forgotten;
}

Revision SwarmState::newest_tombstone_before(std::int64_t wall_millis, std::size_t most) const {
  Revision newest;
  for (const auto& [version, key] : tombstones_) {
    if (most-- == 0 || find(key)->commit_wall_millis >= wall_millis) break;
    newest = version;
  }
  return newest;
}

Revision SwarmState::tombstone_version(std::uint64_t n) const {
  WAGGLE_CHECK(n < tombstones() - uncounted_tombstones());
  auto next = tombstones_.begin();
  while (!is_counted_key(next->second.value()) || n-- > 0) ++next;
  return next->first;
}

SwarmState::Scan SwarmState::changed_since(Revision since, std::string_view prefix,
                                           std::size_t bytes_max, bool holds, const Shown& shown,
                                           bool attached) const {
  Scan scan;
  scan.to = row_.head;
  scan.complete = true;
  std::size_t bytes = 0;
  Revision last = since;
  const auto add = [&](const RecordTable::Item& item) {
    const auto& [key, slot] = item;
    ++scan.looked_at;
    if (!key.value().starts_with(prefix) || (shown && !shown(key))) return true;
    const RecordPtr record = records_.record(slot);
    const std::size_t size =
        wire_size(key, *record) +
        (attached ? attached_bytes(key.value(), register_in(record.get())) : 0);
    const bool new_commit = record->version != last;
    if (new_commit && !scan.changes.empty() && bytes + size > bytes_max) {
      // Everything up to the revision before this one is in.
      scan.to = Revision(record->version.value() - 1);
      scan.complete = false;
      return false;
    }
    bytes += size;
    last = record->version;
    scan.changes.push_back(
        Change{key, record, holds ? earlier_.held_at(key, since, *record) : nullptr});
    return true;
  };
  records_.for_each_since(since, add);
  return scan;
}

// Beyond a sample, the later revisions are taken to be like the earlier ones.
std::uint64_t SwarmState::bytes_since(Revision since, const Shown& shown) const {
  constexpr std::size_t kSampleKeys = 8'192;
  std::uint64_t bytes = 0;
  std::size_t keys = 0;
  Revision reached = row_.head;
  records_.for_each_since(since, [&](const RecordTable::Item& item) {
    const auto& [key, slot] = item;
    const RecordPtr record = records_.record(slot);
    if (!shown || shown(key)) bytes += wire_size(key, *record);
    if (++keys == kSampleKeys) reached = record->version;
    return keys < kSampleKeys;
  });
  if (reached == row_.head) return bytes;
  const double factor = static_cast<double>(row_.head.value() - since.value()) /
                        static_cast<double>(reached.value() - since.value());
  return std::min<std::uint64_t>(std::max(bytes, this->bytes()),
                                 static_cast<std::uint64_t>(static_cast<double>(bytes) * factor));
}

SwarmState::Listing SwarmState::list(const KeyScan& scan, std::size_t limit, std::size_t bytes_max,
                                     const Shown& shown, bool keys_only) const {
  Listing listing;
  std::size_t bytes = 0;
  const KeyMatcher matches(scan);
  scan.for_each_candidate(records_.by_key(), [&](const auto& slot) {
    const auto& [key, held] = slot;
    ++listing.looked_at;
    if (!held.live() || !matches(key) || (shown && !shown(key))) return true;
    Change change{key, keys_only ? nullptr : records_.record(held)};
    bytes += listed_bytes(change);
    listing.more =
        listing.changes.size() >= limit || (!listing.changes.empty() && bytes > bytes_max);
    if (!listing.more) listing.changes.push_back(std::move(change));
    return !listing.more;
  });
  return listing;
}

std::size_t listed_bytes(const Change& change) {
  static const Record kNoValue;
  return change.record ? attached_size(change) : wire_size(change.key, kNoValue);
}

std::vector<Key> SwarmState::keys_after(std::string_view prefix, const Key& after,
                                        std::size_t most) const {
  std::vector<Key> keys;
  const auto& slots = records_.by_key();
  auto slot = after.value() >= prefix ? slots.upper_bound(after) : slots.lower_bound(Key(prefix));
  if (after.empty() && prefix.empty()) slot = slots.begin();
  for (; slot != slots.end() && keys.size() < most; ++slot) {
    if (!slot->first.value().starts_with(prefix)) break;
    keys.push_back(slot->first);
  }
  return keys;
}

void SwarmState::check_invariants() const {
  Hash128 digest;
  std::uint64_t bytes = 0;
  std::uint64_t dead = 0;
  records_.check_invariants();
  for (const auto& [key, slot] : records_.by_key()) {
    const RecordPtr record = records_.record(slot);
    digest += digest_part(key, *record);
    bytes += wire_size(key, *record);
    WAGGLE_CHECK(record->version <= row_.head, "a record above the head");
    if (!record->live()) {
      ++dead;
      WAGGLE_CHECK(record->version > row_.floor || old_counters_.contains({record->version, key}),
                   "a tombstone at or below the floor");
    }
  }
  WAGGLE_CHECK(dead == tombstones_.size() + old_counters_.size());
  WAGGLE_CHECK(digest == digest_ && bytes == bytes_, "derived sums are wrong");
  WAGGLE_CHECK(row_.floor <= row_.head);
  std::set<End> ends;
  for (const auto& [key, held] : records_.by_key())
    if (std::optional<End> end = end_of(key, *records_.record(held))) ends.insert(*std::move(end));
  WAGGLE_CHECK(ends == ends_, "some key would end at the wrong time");
  if (!owned_) return;
  std::map<AgentId, std::uint64_t> owned;
  for (const auto& [key, held] : records_.by_key())
    if (held.live() && !is_own_key(key.value())) ++owned[quota_owner(*records_.record(held))];
  WAGGLE_CHECK(owned == *owned_, "the keys of some agent are counted wrongly");
}

}  // namespace waggle
