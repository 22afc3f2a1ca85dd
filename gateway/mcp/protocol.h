#pragma once

// The Model Context Protocol, without a transport or an agent. Revisions up to 2025-11-25 begin
// with "initialize". Revision 2026-07-28 has no handshake: each request names it in "_meta".
// Thread-safe.

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/mcp/long_results.h"
#include "gateway/mcp/reception.h"
#include "gateway/mcp/rpc.h"
#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

inline constexpr std::string_view kStatelessRevision = "2026-07-28";
// The agent of a client that names none and has no key.
inline constexpr std::string_view kDefaultAgent = "mcp";

[[nodiscard]] bool is_handshake_revision(std::string_view revision);
// The revision in "_meta"; null for a request of a handshake revision.
[[nodiscard]] const Json* stated_revision(const RpcRequest& request);
[[nodiscard]] Json unsupported_revision_error(const Json& id, const Json& revision);
// True if this "initialize" selects the one revision that has batches.
[[nodiscard]] bool negotiates_batches(const RpcRequest& initialize);
[[nodiscard]] Json unsupported_batch_error();
// The id of the request that this notification cancels, or null.
[[nodiscard]] const Json* cancelled_request(const RpcRequest& notification);

class Protocol {
 public:
  // Borrows `long_results`. A read-only server has only the tools that read.
  Protocol(bool read_only, std::string_view version, LongResults& long_results);

  // Returns the error to send if the request's "_meta" is unacceptable.
  [[nodiscard]] static std::optional<Json> check_meta(const RpcRequest& request);
  // Returns the call that the agent must run, or else the response.
  [[nodiscard]] std::expected<ToolCall, Json> handle(const RpcRequest& request,
                                                     const Client& client) const;
  // The response to any request but "tools/call". Its only error is an unknown method.
  [[nodiscard]] Json answer(const RpcRequest& request, const Client& client) const;
  [[nodiscard]] Json tool_response(const RpcRequest& request, const Client& client, Json result,
                                   const Reception& reception = {}) const;

 private:
  [[nodiscard]] std::expected<ToolCall, Json> call_tool(const RpcRequest& request,
                                                        const Client& client) const;
  [[nodiscard]] Json response(const RpcRequest& request, Json result) const;

  const std::vector<Tool> tools_;
  const Json server_info_;
  LongResults& long_results_;
};

}  // namespace waggle::gateway::mcp
