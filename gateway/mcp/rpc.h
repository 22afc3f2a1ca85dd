#pragma once

// JSON-RPC 2.0 messages as MCP uses them.

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "gateway/namespace.h"

namespace waggle::gateway::mcp {

inline constexpr std::size_t kMessageBytesMax = std::size_t{8} << 20;
inline constexpr std::size_t kBatchSizeMax = 64;

enum class RpcCode {
  kParseError = -32700,
  kInvalidRequest = -32600,
  kMethodNotFound = -32601,
  kInvalidParams = -32602,
  kHeaderMismatch = -32020,
  kUnsupportedVersion = -32022,
};

struct RpcRequest {
  Json id;  // null if no response is due
  std::string method;
  Json params = Json::Object{};
};

// The error is the response to send.
using ParsedRequest = std::expected<RpcRequest, Json>;

struct RpcMessage {
  std::vector<ParsedRequest> requests;  // exactly one unless it is a batch
  bool is_batch = false;
};

[[nodiscard]] RpcMessage parse_rpc(std::string_view line);
[[nodiscard]] Json rpc_result(const Json& id, Json result);
// Omits a null id, which the schema of MCP does not allow.
[[nodiscard]] Json rpc_error(const Json& id, RpcCode code, std::string_view text, Json data = {});
[[nodiscard]] Json oversized_error(const Json& id);

}  // namespace waggle::gateway::mcp
