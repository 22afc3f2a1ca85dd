#pragma once

// The bounds of real-time traffic. Together they keep every packet within limits::kFrameBytes.

#include <cstddef>

#include "base/time.h"

namespace waggle::realtime {

inline constexpr std::size_t kNameBytes = 128;     // of a category or a key
inline constexpr std::size_t kStateBytes = 8'192;  // also of an input or an output
inline constexpr std::size_t kClockWriters = 64;
inline constexpr Millis kLongestPrediction{300'000};
inline constexpr std::size_t kCategories = 64;  // per swarm

// Per category.
inline constexpr std::size_t kKeys = 4'096;
inline constexpr std::size_t kTableBytes = std::size_t{1} << 20;
inline constexpr std::size_t kParkedConflicts = 64;
inline constexpr std::size_t kHistoryFrames = 128;
inline constexpr std::size_t kStepBytes = std::size_t{256} << 10;  // written by one input
inline constexpr std::size_t kJobBytes = std::size_t{256} << 10;   // waiting for the authority
inline constexpr Millis kIdleLifetime{300'000};                    // without any traffic

// Per agent and category.
inline constexpr std::size_t kUpdatesInFlight = 256;
inline constexpr std::size_t kPendingUpdates = 4'096;
inline constexpr Millis kCallTimeout{10'000};

// What an entity, write or job counts for besides its strings.
inline constexpr std::size_t kItemOverhead = 64;
// Commits stay off the network thread for this long after real-time traffic.
inline constexpr Millis kActivePeriod{10'000};

}  // namespace waggle::realtime
