#pragma once

// MCP over streamable HTTP. Thread-safe.

#include "gateway/http/api/caller.h"
#include "gateway/http/members/member_routes.h"

namespace waggle::cli::http {

class McpRoute {
 public:
  explicit McpRoute(MemberRoutes&) {}

  [[nodiscard]] Response serve(Connection&, const Caller&, const Target&) {
    return error_response({Code::kNotFound, "unknown path '/mcp'"});
  }
};

}  // namespace waggle::cli::http
