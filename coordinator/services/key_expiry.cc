#include "coordinator/services/key_expiry.h"

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "coordinator/state/record_terms.h"
#include "protocol/shape.h"

namespace waggle::coord {
namespace {

// A commit must fit in one frame.
constexpr std::size_t kExpiryBatch = 1'024;
constexpr std::int64_t kExpirePauseMillis = 20;

}  // namespace

Instant KeyExpiry::next_wake() const {
  return step_.writable() ? next_batch_ : Instant::never();
}

void KeyExpiry::tick() {
  if (next_wake() <= step_.now()) expire_batch();
}

void KeyExpiry::sweep() {
  if (step_.writable() && next_batch_ == Instant::never()) expire_batch();
}

void KeyExpiry::expire_batch() {
  const std::vector<SwarmState::End> ended =
      ledger_.state().ended(expired_through_, step_.wall_millis(), kExpiryBatch);
  const bool more = ended.size() == kExpiryBatch;
  expired_through_ = more ? ended.back() : SwarmState::End();
  next_batch_ = more ? step_.now() + Millis{kExpirePauseMillis} : Instant::never();
  std::vector<Change> changes;
  for (const SwarmState::End& end : ended)
    if (claims_.over(end.key.value()) == nullptr) changes.push_back({end.key, tombstone(end.key)});
  if (changes.empty()) return;
  step_.count("keys_expired", changes.size());
  ledger_.commit(std::move(changes));
}

RecordPtr KeyExpiry::tombstone(const Key& key) const {
  const RecordPtr record = ledger_.find(key);
  auto gone = ledger_.new_record(record->hlc, step_.system_writer(), record.get());
  add_metadata(gone->metadata, "expired_after_ms",
               fmt::to_string(*effective_ttl(step_.policy(key.value()), record->metadata)));
  return gone;
}

}  // namespace waggle::coord
