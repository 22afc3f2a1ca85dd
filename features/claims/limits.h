#pragma once

// The bounds of claims.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace waggle::limits {

// Claims of a swarm. Beyond: `overloaded`; a pattern or time outside: `rejected`.
inline constexpr std::size_t kClaims = 10'000;        // held; here and below, each path counts
inline constexpr std::size_t kClaimPatterns = 1'000;  // of them with wildcards
inline constexpr std::size_t kPathSegments = 32;      // of a pattern of files
inline constexpr std::size_t kClaimPaths = 100;       // of one claim
inline constexpr std::size_t kClaimsWaiting = 1'000;
inline constexpr std::int64_t kClaimMillisMin = 100;
// What was given to who waited in line ends so soon, unless its holder renews it the first time.
inline constexpr std::int64_t kUnconfirmedClaimMillis = 5'000;
inline constexpr std::int64_t kClaimMillisMax = std::int64_t{7} * 24 * 3600 * 1000;

}  // namespace waggle::limits
