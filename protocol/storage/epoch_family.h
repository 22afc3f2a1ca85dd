#pragma once

// An epoch that a store begins by itself, as after a reboot, keeps the low bits of the one before.
// An agent can then tell its own store from an unrelated one, even if an older copy of that store
// has never had the agent's epoch. A restored snapshot starts a new family.

#include <cstdint>

#include "base/ids.h"

namespace waggle {

inline constexpr std::uint64_t kEpochFamilyMask = 0xff'ffff;

[[nodiscard]] inline bool same_family(Epoch a, Epoch b) {
  return ((a.value() ^ b.value()) & kEpochFamilyMask) == 0;
}

[[nodiscard]] inline Epoch in_family_of(Epoch earlier, Epoch fresh) {
  if (!earlier) return fresh;
  return Epoch((fresh.value() & ~kEpochFamilyMask) | (earlier.value() & kEpochFamilyMask));
}

}  // namespace waggle
