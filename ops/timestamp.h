#pragma once

// RFC 3339 timestamps.

#include <cstdint>
#include <string_view>

#include "base/status.h"

namespace waggle::cli {

// Returns microseconds since 1970 UTC. The time zone is required. Fails with kRejected.
[[nodiscard]] Result<std::int64_t> parse_timestamp(std::string_view text);

}  // namespace waggle::cli
