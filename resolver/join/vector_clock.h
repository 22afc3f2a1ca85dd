#pragma once

// The `vector` strategy for values that carry an application's vector clock.

#include <cstddef>
#include <optional>
#include <vector>

#include "base/hash.h"
#include "crdt/merge_state.h"

namespace waggle {

// The rule that receipts name when clocks, not base versions, were compared.
inline constexpr const char* kVectorClockRule = "vector_clock";

struct ClockedValue {
  const VectorClock* clock;
  Hash128 content;
};

// The index of a value that every different value happened before. Empty if different values are
// concurrent. A value with an empty clock is concurrent with all others.
[[nodiscard]] std::optional<std::size_t> causally_latest(const std::vector<ClockedValue>& values);

// Raises each entry of `clock` to that of `other`.
void advance_clock(VectorClock& clock, const VectorClock& other);

}  // namespace waggle
