#pragma once

// The times of the life cycle that `task run` and the C++ worker share.

#include <chrono>

namespace waggle::limits {

// A service manager also signals the work's child processes, so a failure this shortly before or
// after an interrupt is attributed to it.
inline constexpr std::chrono::milliseconds kBeforeInterrupt{100};
inline constexpr std::chrono::milliseconds kAfterInterrupt{1'000};
// How long a worker whose grace time is over waits for the answer to a report.
inline constexpr std::chrono::milliseconds kLastAnswer{5'000};
// Follows an ending that costs no attempt, and so has no backoff.
inline constexpr std::chrono::milliseconds kFreeEndingPause{1'000};

}  // namespace waggle::limits
