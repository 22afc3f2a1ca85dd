#include "coordinator/services/key_expiry.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "coordinator/state/record_terms.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

// A commit must fit in one frame.
constexpr std::size_t kExpiryBatch = 1'024;
constexpr std::int64_t kExpirePauseMillis = 20;

}  // namespace

Instant KeyExpiry::next_wake() const {
  return step_.may_delete() ? next_batch_ : Instant::never();
}

void KeyExpiry::tick() {
  if (next_wake() <= step_.now()) expire_batch();
}

void KeyExpiry::sweep() {
  if (step_.may_delete() && next_batch_ == Instant::never()) expire_batch();
}

void KeyExpiry::expire_batch() {
  const std::vector<SwarmState::End> ended =
      ledger_.state().ended(expired_through_, step_.wall_millis(), kExpiryBatch);
  std::map<Key, RecordPtr> tombstones;
  Permit permit;
  bool waiting = false;  // an object may become due through the deletions of this batch
  auto end = ended.begin();
  for (; end != ended.end() && tombstones.size() < kExpiryBatch; ++end) {
    if (tombstones.contains(end->key)) continue;
    const std::vector<Key> keys = gate_.expiring_with(end->key);
    waiting = waiting || std::ranges::find(keys, end->key) == keys.end();
    std::vector<Candidate> deletions;
    std::ranges::transform(keys, std::back_inserter(deletions), Candidate::deletion);
    const std::expected<Permit, WriteRefusal> admitted = gate_.admit({Origin::kExpiry}, deletions);
    if (!admitted) continue;
    permit += *admitted;
    const std::int64_t ttl =
        effective_ttl(step_.policy(end->key.value()), ledger_.find(end->key)->metadata).value_or(0);
    for (const Key& key : keys) tombstones.emplace(key, tombstone(key, ttl));
  }
  const bool more = end != ended.end() || ended.size() == kExpiryBatch;
  expired_through_ = more ? *std::prev(end) : SwarmState::End();
  next_batch_ = more || (waiting && !tombstones.empty()) ? step_.now() + Millis{kExpirePauseMillis}
                                                         : Instant::never();
  if (tombstones.empty()) return;
  std::vector<Change> changes;
  changes.reserve(tombstones.size());
  for (auto& [key, record] : tombstones) changes.push_back({key, std::move(record)});
  step_.count("keys_expired", changes.size());
  ledger_.commit(std::move(changes), permit);
}

RecordPtr KeyExpiry::tombstone(const Key& key, std::int64_t ttl_millis) const {
  const RecordPtr record = ledger_.find(key);
  auto gone = ledger_.new_record(record->hlc, step_.system_writer(), record.get());
  add_metadata(gone->metadata, kExpiredAfter, fmt::to_string(ttl_millis));
  return gone;
}

}  // namespace waggle::coord
