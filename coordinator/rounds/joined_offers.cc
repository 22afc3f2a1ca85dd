#include "coordinator/rounds/joined_offers.h"

#include <algorithm>

#include "coordinator/state/record_terms.h"

namespace waggle::coord {
namespace {

// True if a repeated offer changes nothing, whatever its timestamp and whatever others offered in
// between. Maps compare timestamps, and a multi-register can evict a sibling.
bool ignores_repeated_offers(ValueType type) {
  return type != ValueType::kRegister && type != ValueType::kMultiRegister &&
         type != ValueType::kMap && type != ValueType::kList && type != ValueType::kText &&
         type != ValueType::kResettableCounter;
}

}  // namespace

void note_joined_offers(const Round& round, const Settlement::Named& named, const RecordPtr& merged,
                        const Policy& policy) {
  if (named.words.empty()) return;
  NamedKey& key = *named.words.front().entry->named;
  // A repeated offer renews a time to live.
  if (!merged || !ignores_repeated_offers(type_of(*merged->value)) ||
      effective_ttl(policy, merged->metadata)) {
    key.joined_version = {};
    return;
  }
  if (!named.unchanged) ++key.generation;
  key.joined_version = merged->version;
  key.joined_scope = round.scope;
  if (named.skipped == named.words.size()) return;
  for (const Word& word : named.words) {
    const ListedAnswer& entry = *word.entry;
    if (entry.joined_in != key.generation && entry.stamped_by_round &&
        !entry.answer->offer.hints.timestamp)
      entry.joined_in = key.generation;
  }
}

bool reopen_skipped_offers(const Settlement& settlement) {
  bool any = false;
  const auto reopen = [&](const Key& key) {
    const auto named = std::ranges::lower_bound(settlement.named, key, {}, &Settlement::Named::key);
    if (named->skipped == 0) return;
    named->words.front().entry->named->joined_version = {};
    any = true;
  };
  for (const auto& [key, offers] : settlement.unused) reopen(key);
  for (const Key& key : settlement.undecided) reopen(key);
  return any;
}

}  // namespace waggle::coord
