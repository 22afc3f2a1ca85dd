#pragma once

// The bounds that only agent/ uses.

#include <cstddef>

#include "base/limits.h"

namespace waggle::limits {

// Reads, synchronisations and catch-ups of the application that wait, each. Beyond: `overloaded`.
inline constexpr std::size_t kWaitingRequests = 65'536;

}  // namespace waggle::limits
