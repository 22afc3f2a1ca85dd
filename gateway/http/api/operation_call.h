#pragma once

// Runs a row of the operation table for an HTTP request.

#include <string>

#include "gateway/http/api/caller.h"
#include "gateway/http/api/response_cache.h"

namespace waggle::gateway::http {

inline constexpr std::size_t kIdempotencyKeyBytes = 255;

[[nodiscard]] Response call_operation(const Caller& caller, const Operation& operation,
                                      Json arguments);
// Runs it at most once for the idempotency key, which is scoped to the caller and the swarm.
[[nodiscard]] Response call_operation_once(const Caller& caller, const Operation& operation,
                                           Json arguments, const std::string& key,
                                           ResponseCache& cache);
// After a success, the request with this key has either ended or will never run.
[[nodiscard]] Response abandon_request(const Caller& caller, const std::string& key,
                                       ResponseCache& cache);

}  // namespace waggle::gateway::http
