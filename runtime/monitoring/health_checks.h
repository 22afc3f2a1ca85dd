#pragma once

// Judges a coordinator by its status counters, so that `waggle health` and /readyz apply the same
// rules.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "runtime/monitoring/observation.h"

namespace waggle {

// The counter of a server that reloads files of keys, tokens or rules.
inline constexpr const char* kAccessFilesFailing = "access_files_failing";

using StatusCounters = std::map<std::string, std::uint64_t>;

inline constexpr std::int64_t kSlowCommitMicros = 250'000;

// Omits a check whose counters are missing, for example because the caller may not see them.
[[nodiscard]] std::vector<HealthCheck> check_health(const StatusCounters& counters);

}  // namespace waggle
