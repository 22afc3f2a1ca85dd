#include "gateway/mcp/rpc.h"

#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/input/json_lines.h"
#include "ops/presence/dropped_calls.h"

namespace waggle::gateway::mcp {
namespace {

Json valid_id(const Json& id) {
  return id.text() != nullptr || id.is_number() ? id : Json();
}

// Without its id, a client would wait for the response until it times out.
Json recover_id(std::string_view line) {
  return valid_id(parse_line(line, {}).id);
}

ParsedRequest parse_request(const Json& message) {
  RpcRequest request;
  const auto invalid = [&](std::string_view text) {
    return std::unexpected(rpc_error(request.id, RpcCode::kInvalidRequest, text));
  };
  if (message.object() == nullptr) return invalid("expected a JSON object");
  const Json* method = message.find("method");
  // Answering a response could start an endless exchange of errors.
  if (method == nullptr && (message.find("result") || message.find("error"))) return request;
  if (const Json* id = message.find("id")) {
    request.id = valid_id(*id);
    if (request.id.is_null()) return invalid(R"("id" must be a string or a number)");
  }
  if (const Json* version = message.find("jsonrpc"); version == nullptr || *version != Json("2.0"))
    return invalid(R"("jsonrpc" must be "2.0")");
  if (method == nullptr || method->text() == nullptr)
    return invalid(R"("method" must be a string)");
  request.method = *method->text();
  if (const Json* params = message.find("params")) request.params = *params;
  if (request.params.object() == nullptr) return invalid(R"("params" must be an object)");
  return request;
}

ParsedRequest parse_batched_request(const Json& message) {
  ParsedRequest request = parse_request(message);
  if (!request || request->method != "initialize") return request;
  return std::unexpected(
      rpc_error(request->id, RpcCode::kInvalidRequest, R"("initialize" cannot be in a batch)"));
}

RpcMessage single_message(ParsedRequest request) {
  RpcMessage message;
  message.requests.push_back(std::move(request));
  return message;
}

}  // namespace

RpcMessage parse_rpc(std::string_view line) {
  const auto refused = [](Json error) { return single_message(std::unexpected(std::move(error))); };
  if (line.size() > kMessageBytesMax) return refused(oversized_error(recover_id(line)));
  const Result<Json> message = parse_json(line);
  if (!message) {
    const Json id = recover_id(line);
    const std::string error = printable(message.error().text, 256);
    // Later calls depend on this failure, so it must happen in the agent.
    std::optional<Json> blocking =
        unparsed_arguments(line, "the message is not valid JSON: " + error);
    if (!blocking || id.is_null()) return refused(rpc_error(id, RpcCode::kParseError, error));
    const Json params = Json::object(
        {{"name", "presence_write"}, {"arguments", blocking->set("action", "presence_set")}});
    return single_message(parse_request(Json::object(
        {{"jsonrpc", "2.0"}, {"id", id}, {"method", "tools/call"}, {"params", params}})));
  }
  const Json::Array* const items = message->array();
  if (items == nullptr) return single_message(parse_request(*message));
  if (items->empty() || items->size() > kBatchSizeMax)
    return refused(rpc_error({}, RpcCode::kInvalidRequest,
                             fmt::format("a batch must have 1 to {} messages", kBatchSizeMax)));
  RpcMessage batch{.requests = {}, .is_batch = true};
  for (const Json& item : *items) batch.requests.push_back(parse_batched_request(item));
  return batch;
}

Json rpc_result(const Json& id, Json result) {
  return Json::object({{"jsonrpc", "2.0"}, {"id", id}, {"result", std::move(result)}});
}

Json rpc_error(const Json& id, RpcCode code, std::string_view text, Json data) {
  Json error = Json::object({{"code", static_cast<int>(code)}, {"message", text}});
  if (!data.is_null()) error.set("data", std::move(data));
  Json response = Json::object({{"jsonrpc", "2.0"}});
  if (!id.is_null()) response.set("id", id);
  return response.set("error", std::move(error));
}

Json oversized_error(const Json& id) {
  return rpc_error(id, RpcCode::kInvalidRequest,
                   fmt::format("the message exceeds the limit of {} bytes", kMessageBytesMax));
}

}  // namespace waggle::gateway::mcp
