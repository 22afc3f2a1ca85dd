#pragma once

// Converts between ticks and milliseconds of the coordinator's uptime.

#include <cmath>
#include <cstdint>

#include <waggle/realtime_types.h>

#include "base/time.h"

namespace waggle::realtime {

// The longest time that a peer may name, which keeps tick arithmetic exact. It is over 500 years.
inline constexpr std::uint64_t kLongestMillis = std::uint64_t{1} << 44;

[[nodiscard]] inline double to_ticks(std::int64_t millis) {
  return static_cast<double>(millis) * kTicksPerSecond / 1'000;
}

[[nodiscard]] inline Duration to_duration(double ticks) {
  return Duration(std::llround(ticks * 1'000 / kTicksPerSecond));
}

[[nodiscard]] inline double fractional_tick_at(Millis uptime) {
  return 1 + to_ticks(uptime.count);
}

[[nodiscard]] inline std::uint64_t tick_at(Millis uptime) {
  return static_cast<std::uint64_t>(fractional_tick_at(uptime));
}

[[nodiscard]] inline Millis start_of_tick(std::uint64_t tick) {
  return {static_cast<std::int64_t>(((tick - 1) * 1'000 + kTicksPerSecond - 1) / kTicksPerSecond)};
}

}  // namespace waggle::realtime
