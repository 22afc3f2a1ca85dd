#pragma once

// What one round trip says about a peer's wall clock.

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace waggle {

// The milliseconds to add to the local wall clock, given that the peer read `peer_millis` after
// `asked`. It is the possible one nearest to `previous`, or 0 if that is too small to tell.
[[nodiscard]] constexpr std::int64_t clock_offset(std::int64_t previous, std::int64_t peer_millis,
                                                  Instant asked, const Now& now) {
  // Either side may have read its clock a little before it received the message.
  constexpr std::int64_t kToleranceMillis = 50;
  const std::int64_t least = peer_millis - now.wall_millis - kToleranceMillis;
  const std::int64_t most = least + (now.monotonic - asked).count + 2 * kToleranceMillis;
  const std::int64_t offset = std::clamp(previous, least, most);
  return offset >= -kToleranceMillis && offset <= kToleranceMillis ? 0 : offset;
}

}  // namespace waggle
