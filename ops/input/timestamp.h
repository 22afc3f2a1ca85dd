#pragma once

// RFC 3339 timestamps, and the delays that servers ask for.

#include <cstdint>
#include <string_view>

#include "base/status.h"

namespace waggle::cli {

// Returns microseconds since 1970 UTC. The time zone is required. Fails with kRejected.
[[nodiscard]] Result<std::int64_t> parse_timestamp(std::string_view text);
// Returns milliseconds from `wall_millis`, for a duration, a timestamp, or the value of a
// Retry-After header: seconds or an HTTP date. A time in the past gives 0. Fails with kRejected.
[[nodiscard]] Result<std::int64_t> parse_delay(std::string_view text, std::int64_t wall_millis);

}  // namespace waggle::cli
