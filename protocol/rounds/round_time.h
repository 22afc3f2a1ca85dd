#pragma once

// How long a sync round can last, and how long its caller waits for the report.

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace waggle {

inline constexpr std::int64_t kRoundMillisMax = std::int64_t{10} * 60 * 1000;
// A round is given up once its caller has been gone for this long.
inline constexpr Millis kRoundCallerGoneAfter{5'000};

// The time from sending a request until its caller gives up. It begins again with each new session,
// because the round may have started again. `timeout_millis` is 0 if the coordinator chooses the
// duration, and `announced_millis` is Welcome::longest_round_millis.
[[nodiscard]] constexpr std::int64_t report_wait_millis(std::int64_t timeout_millis,
                                                        std::int64_t announced_millis) {
  constexpr std::int64_t kUnannouncedMillis = 63'000;
  // A round over many keys is still being committed after its timeout.
  constexpr std::int64_t kGraceMillis = 15'000;
  const std::int64_t round =
      timeout_millis > 0 ? timeout_millis : std::max(announced_millis, kUnannouncedMillis);
  return std::min(round, kRoundMillisMax) + kGraceMillis;
}

}  // namespace waggle
