#pragma once

// Replays how versions up to 0.4.0 merged the offers of a round when some changes overlapped and
// the policy fell back to lww or fww.

#include <optional>
#include <vector>

#include "resolver/concurrent.h"
#include "resolver/merge_rule.h"
#include "resolver/policy.h"

namespace waggle {

struct StampedValue {
  const Register* value = nullptr;
  Stamp stamp;
  const Register* ancestor = nullptr;  // of an offer
};

struct TimestampMerge {
  Register value;
  MergeRule rule;  // for the receipt
};

// Returns nothing if the policy has no such fallback, timestamps are within its conflict window, or
// a value or an ancestor is missing or cannot be merged.
[[nodiscard]] std::optional<TimestampMerge> merge_by_timestamp(const Policy& policy,
                                                               const StampedValue& current,
                                                               std::vector<StampedValue> offers);

}  // namespace waggle
