#include "coordinator/rounds/round_keys.h"

#include <algorithm>

namespace waggle {

Settlement::Named take_entries(const Round& round, AnswerMerge& merge, const Key& key) {
  Settlement::Named named{key, merge.take(key)};
  if (!round.asking.restricted.empty())
    std::erase_if(named.words, [&](const Word& word) {
      return !round.asks(round.asking.roster[word.member], key);
    });
  return named;
}

RoundKeys::RoundKeys(const Round& round, const JoinedOffers* joined)
    : round_(round),
      asked_(
          std::ranges::upper_bound(round.asking.keys, round.settling.through, {}, &AskedKey::key)),
      mentioned_(round.asking.mentioned.upper_bound(round.settling.through)),
      changes_(joined != nullptr ? joined->merge_changes(round.settling.through)
                                 : round.merge_answers(round.settling.through)) {
  if (joined != nullptr) joined_ = joined->keys_after(round.settling.through);
}

const Key* RoundKeys::next() const {
  if (!round_.request.all) return asked_ != round_.asking.keys.end() ? &asked_->key : nullptr;
  // In a round over all keys, only those are in question that somebody names.
  const Key* least = changes_.next_key();
  const auto consider = [&least](const Key& key) {
    if (least == nullptr || key < *least) least = &key;
  };
  if (!joined_.empty()) consider(joined_.front().key());
  if (mentioned_ != round_.asking.mentioned.end()) consider(*mentioned_);
  return least;
}

Settlement::Named RoundKeys::take(const Key& key, const Record* present) {
  if (!round_.request.all) ++asked_;
  if (mentioned_ != round_.asking.mentioned.end() && *mentioned_ == key) ++mentioned_;
  Settlement::Named named = take_entries(round_, changes_, key);
  while (!joined_.empty() && joined_.front().key() < key) joined_ = joined_.subspan(1);
  if (joined_.empty() || joined_.front().key() != key) return named;
  const JoinedKey& joined = joined_.front();
  joined_ = joined_.subspan(1);
  if (joined.included_in(present)) {
    named.skipped = joined.offers;
    return named;
  }
  if (!all_) all_ = round_.merge_answers(round_.settling.through);
  return take_entries(round_, *all_, key);
}

}  // namespace waggle
