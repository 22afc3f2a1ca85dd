#pragma once

// The `health` operation.

#include <vector>

#include "ops/operation.h"
#include "runtime/monitoring/observation.h"

namespace waggle::cli {

// The reply fails if a check is critical or, with `strict`, has a warning.
[[nodiscard]] Reply health_reply(const std::vector<HealthCheck>& checks, bool strict = false);
// Reports a failure to reach the coordinator as a critical check.
[[nodiscard]] Reply unreachable_reply(const Error& error);
[[nodiscard]] Result<Reply> call_health(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
