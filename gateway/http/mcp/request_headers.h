#pragma once

// MCP repeats parts of a message in HTTP headers, so that a proxy need not parse the body.

#include <optional>

#include "gateway/http/transport/message.h"
#include "gateway/mcp/rpc.h"

namespace waggle::gateway::http {

// True for the revision that has no sessions.
[[nodiscard]] bool is_stateless_mcp(const RequestHead& head, const mcp::RpcRequest& request);
// Returns the JSON-RPC error if the revision is unknown or a header contradicts the message.
[[nodiscard]] std::optional<Json> check_mcp_headers(const RequestHead& head,
                                                    const mcp::RpcRequest& request);

}  // namespace waggle::gateway::http
