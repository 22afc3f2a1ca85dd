#pragma once

// Incremental answers to sync rounds. An agent sends how its answer differs from its previous one
// for the same keys, and the coordinator rebuilds the whole answer. A large answer takes several
// messages, in the order of its keys.

#include <cstdint>
#include <vector>

#include "base/hash.h"
#include "base/ids.h"

namespace waggle {

// In such an answer, an offer whose `hlc` is zero has the timestamp of the round.
struct AnswerDelta {
  std::uint64_t scope = 0;  // the agent's name for the set of keys that was asked for
  Hash128 base = {};        // the digest of the answer that this one changes; zero: an empty one
  Hash128 digest;           // of the whole answer: the sum of answer_hash() over its keys
  std::vector<Key> removed = {};  // sorted, like the answers of the same message
  std::uint32_t part = 0;
  bool last = true;
};

// Consecutive offers of an answer, by their position in it, that were all merged into their keys.
struct MergedOffers {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  Revision version;  // of each of those keys now
};

struct Answer;
[[nodiscard]] Hash128 answer_hash(const Answer& answer);

// Identifies a list of keys or globs.
[[nodiscard]] std::uint64_t scope_of(bool all, const std::vector<Key>& keys);

}  // namespace waggle
