#pragma once

// The writes that a client numbers in an outbox of its own; see protocol/writes/remote_write.h.

#include "gateway/http/api/caller.h"
#include "gateway/http/transport/message.h"
#include "ops/operation.h"

namespace waggle::gateway::http {

// Like make_request(), for a call with the field "outbox".
[[nodiscard]] Result<Request> make_outbox_request(Json call, const AgentId& agent);
// True if an outbox can number the operation's calls, unless they are ephemeral.
[[nodiscard]] bool takes_outbox(const Operation& operation);

// Describes the parameters of GET /v1/outbox. It is not a row of the operation table.
[[nodiscard]] const Operation& outbox_operation();
[[nodiscard]] Response describe_outbox(const Caller& caller, const Arguments& arguments);

}  // namespace waggle::gateway::http
