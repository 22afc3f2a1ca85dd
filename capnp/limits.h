#pragma once

// The bounds that only capnp/ uses.

#include <cstddef>

#include "base/limits.h"

namespace waggle::limits {

inline constexpr int kNesting = 16;
inline constexpr std::size_t kTraversalFloorWords = std::size_t{8} << 10;
inline constexpr std::size_t kTraversalFactor = 4;

}  // namespace waggle::limits
