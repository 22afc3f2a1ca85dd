#include "gateway/http/mcp/request_headers.h"

#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/base64.h"
#include "gateway/mcp/protocol.h"

namespace waggle::gateway::http {
namespace {

std::string decoded_mcp_name(const std::string& value) {
  constexpr std::string_view kStart = "=?base64?";
  constexpr std::string_view kEnd = "?=";
  const std::size_t marks = kStart.size() + kEnd.size();
  if (value.size() < marks || !value.starts_with(kStart) || !value.ends_with(kEnd)) return value;
  return from_base64(value.substr(kStart.size(), value.size() - marks)).value_or("");
}

Json header_mismatch(const mcp::RpcRequest& request, std::string_view header) {
  return mcp::rpc_error(request.id, mcp::RpcCode::kHeaderMismatch,
                        fmt::format("the header {} is missing or differs from the body", header));
}

}  // namespace

bool is_stateless_mcp(const RequestHead& head, const mcp::RpcRequest& request) {
  return mcp::stated_revision(request) != nullptr ||
         head.header("mcp-protocol-version") == mcp::kStatelessRevision;
}

std::optional<Json> check_mcp_headers(const RequestHead& head, const mcp::RpcRequest& request) {
  const std::string revision = head.header("mcp-protocol-version");
  if (!is_stateless_mcp(head, request)) {
    // "initialize" negotiates the revision in its body.
    if (revision.empty() || mcp::is_handshake_revision(revision) || request.method == "initialize")
      return std::nullopt;
    return mcp::unsupported_revision_error(request.id, revision);
  }
  if (request.id.is_null()) return std::nullopt;
  const Json* stated = mcp::stated_revision(request);
  if (stated == nullptr)
    return mcp::rpc_error(request.id, mcp::RpcCode::kInvalidParams,
                          R"("_meta" lacks io.modelcontextprotocol/protocolVersion)");
  if (*stated != Json(revision)) return header_mismatch(request, "MCP-Protocol-Version");
  if (auto error = mcp::Protocol::check_meta(request)) return error;
  if (head.header("mcp-method") != request.method) return header_mismatch(request, "Mcp-Method");
  const Json* tool = request.method == "tools/call" ? request.params.find("name") : nullptr;
  if (tool != nullptr && *tool != Json(decoded_mcp_name(head.header("mcp-name"))))
    return header_mismatch(request, "Mcp-Name");
  return std::nullopt;
}

}  // namespace waggle::gateway::http
