#pragma once

// Runs an HTTP request's operation as a member, and answers as for any other request.

#include <optional>
#include <string>
#include <vector>

#include "gateway/http/api/response_cache.h"
#include "gateway/http/members/member.h"

namespace waggle::gateway::http {

// With an `idempotency_key`, the operation runs at most once for that key and membership. The cache
// must outlive the member.
[[nodiscard]] Response call_as_member(const Caller& caller, Member& member,
                                      const Operation& operation, Json arguments,
                                      const std::optional<std::string>& idempotency_key,
                                      ResponseCache& cache);
[[nodiscard]] Response answer_as_member(Member& member, std::uint64_t request_id,
                                        std::vector<OfferCommand> offers);

// The body that tells a client to open a new membership.
[[nodiscard]] Json member_gone_json(const std::string& text);

}  // namespace waggle::gateway::http
