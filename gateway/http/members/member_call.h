#pragma once

// Passes the work of an HTTP request to a member, and waits for the response.

#include <optional>
#include <string>

#include "gateway/http/api/response_cache.h"
#include "gateway/http/members/member.h"

namespace waggle::gateway::http {

// With an `idempotency_key`, the operation runs at most once for that key and membership. The cache
// must outlive the member.
[[nodiscard]] Response call_as_member(const Caller& caller, Member& member,
                                      const Operation& operation, Json arguments,
                                      const std::optional<std::string>& idempotency_key,
                                      ResponseCache& cache);
[[nodiscard]] Response answer_as_member(Member& member, StateAnswer answer);
// Answers once the calls have been accepted. Their replies are events.
[[nodiscard]] Response submit_as_member(const Caller& caller, Member& member, CallBatch batch);

// The body that tells a client to open a new membership.
[[nodiscard]] Json member_gone_json(const std::string& text);

}  // namespace waggle::gateway::http
