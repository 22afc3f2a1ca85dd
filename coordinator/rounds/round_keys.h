#pragma once

// Walks the keys that a round has not settled yet, and finds the entries to evaluate for each.

#include <optional>
#include <set>
#include <span>
#include <vector>

#include "coordinator/rounds/rounds.h"

namespace waggle {

// A member that was not allowed to read the key when the round began has no part in it.
[[nodiscard]] Settlement::Named take_entries(const Round& round, AnswerMerge& merge,
                                             const Key& key);

class RoundKeys {
 public:
  // Without `joined`, no offer is skipped.
  RoundKeys(const Round& round, const JoinedOffers* joined);

  // Null when no key is left.
  [[nodiscard]] const Key* next() const;
  // Moves past `key`, which next() has returned. `present` is its record.
  [[nodiscard]] Settlement::Named take(const Key& key, const Record* present);

 private:
  const Round& round_;
  std::vector<AskedKey>::const_iterator asked_;
  std::set<Key>::const_iterator mentioned_;
  std::span<const JoinedKey> joined_;
  AnswerMerge changes_;
  std::optional<AnswerMerge> all_;  // built for the first key whose record has changed
};

}  // namespace waggle
