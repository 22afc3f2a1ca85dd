#pragma once

// Judges a coordinator by its status counters, so that `waggle health` and /readyz apply the same
// rules.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "runtime/observation.h"

namespace waggle {

using StatusCounters = std::map<std::string, std::uint64_t>;

inline constexpr std::int64_t kSlowCommitMicros = 250'000;

// Omits a check whose counters are missing, for example because the caller may not see them.
[[nodiscard]] std::vector<HealthCheck> check_health(const StatusCounters& counters);

}  // namespace waggle
