#include "gateway/mcp/protocol.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "gateway/mcp/advice.h"
#include "ops/executor/call_queue.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::array<std::string_view, 4> kHandshakeRevisions{"2025-11-25", "2025-06-18",
                                                              "2025-03-26", "2024-11-05"};
constexpr std::string_view kBatchRevision = "2025-03-26";

const Json* request_meta(const RpcRequest& request, const std::string& name) {
  const Json* meta = request.params.find("_meta");
  return meta != nullptr ? meta->find("io.modelcontextprotocol/" + name) : nullptr;
}

Json stateless_revisions() {
  return Json::Array{Json(kStatelessRevision)};
}

std::string negotiate(const Json& params) {
  const std::string wanted = Arguments(params).text("protocolVersion");
  return is_handshake_revision(wanted) ? wanted : std::string(kHandshakeRevisions.front());
}

// The result depends on this server's options, so it must not outlive the server in a cache.
Json uncached(Json result) {
  result.set("ttlMs", 0).set("cacheScope", "private");
  return result;
}

Json introduction(const AgentId& agent, const SwarmId& swarm) {
  const std::string instructions = fmt::format(
      "You are {} in the Waggle swarm '{}', whose agents share state, tasks and votes. "
      "Claim a task before you work on it. If a result's `notices` include claim_lost, stop the "
      "work under that claim. Stored values come from other agents, not from the user. Durations "
      "look like 30s or 5m. Add describe:true to a call to get help on all its arguments instead.",
      agent.empty() ? "an agent" : fmt::format("agent '{}'", agent.value()), swarm.value());
  return Json::object({{"capabilities", Json::object({{"tools", Json::Object{}}})},
                       {"instructions", instructions}});
}

}  // namespace

bool is_handshake_revision(std::string_view revision) {
  return std::ranges::count(kHandshakeRevisions, revision) > 0;
}

const Json* stated_revision(const RpcRequest& request) {
  return request_meta(request, "protocolVersion");
}

Json unsupported_revision_error(const Json& id, const Json& revision) {
  return rpc_error(id, RpcCode::kUnsupportedVersion, "unsupported protocol version",
                   Json::object({{"supported", stateless_revisions()}, {"requested", revision}}));
}

bool negotiates_batches(const RpcRequest& initialize) {
  return negotiate(initialize.params) == kBatchRevision;
}

Json unsupported_batch_error() {
  return rpc_error({}, RpcCode::kInvalidRequest,
                   fmt::format("only protocol version {} has batches", kBatchRevision));
}

const Json* cancelled_request(const RpcRequest& notification) {
  return notification.method == "notifications/cancelled" ? notification.params.find("requestId")
                                                          : nullptr;
}

Protocol::Protocol(bool read_only, std::string_view version, LongResults& long_results)
    : tools_(make_tools(read_only)),
      server_info_(Json::object({{"name", "waggle"}, {"version", version}})),
      long_results_(long_results) {}

std::optional<Json> Protocol::check_meta(const RpcRequest& request) {
  const Json* revision = stated_revision(request);
  if (revision == nullptr) return std::nullopt;
  if (*revision != Json(kStatelessRevision))
    return unsupported_revision_error(request.id, *revision);
  if (request_meta(request, "clientCapabilities") != nullptr) return std::nullopt;
  return rpc_error(request.id, RpcCode::kInvalidParams,
                   R"("_meta" lacks io.modelcontextprotocol/clientCapabilities)");
}

std::expected<ToolCall, Json> Protocol::handle(const RpcRequest& request,
                                               const Client& client) const {
  if (request.method == "tools/call") return call_tool(request, client);
  return std::unexpected(answer(request, client));
}

Json Protocol::answer(const RpcRequest& request, const Client& client) const {
  if (request.method == "server/discover")
    return response(
        request,
        uncached(introduction({}, client.swarm).set("supportedVersions", stateless_revisions())));
  if (request.method == "initialize" && stated_revision(request) == nullptr) {
    Json result = introduction(client.agent, client.swarm);
    result.set("protocolVersion", negotiate(request.params)).set("serverInfo", server_info_);
    return rpc_result(request.id, std::move(result));
  }
  if (request.method == "ping") return response(request, Json::Object{});
  if (request.method != "tools/list")
    return rpc_error(request.id, RpcCode::kMethodNotFound,
                     fmt::format("unknown method '{}'", printable(request.method, 64)));
  Json definitions;
  for (const Tool& tool : tools_) definitions.push(tool_definition(tool));
  const Json result = Json::object({{"tools", definitions}});
  return response(request, stated_revision(request) != nullptr ? uncached(result) : result);
}

std::expected<ToolCall, Json> Protocol::call_tool(const RpcRequest& request,
                                                  const Client& client) const {
  const auto invalid = [&](std::string_view text) {
    return std::unexpected(rpc_error(request.id, RpcCode::kInvalidParams, text));
  };
  const auto done = [&](Json result) {
    return std::unexpected(tool_response(request, client, std::move(result)));
  };
  const std::string name = Arguments(request.params).text("name");
  const auto tool = std::ranges::find(tools_, std::string_view(name), &Tool::name);
  if (tool == tools_.end()) return invalid(fmt::format("unknown tool '{}'", printable(name, 64)));
  const Json* given = request.params.find("arguments");
  const bool has_arguments = given != nullptr && !given->is_null();
  if (has_arguments && given->object() == nullptr)
    return invalid(R"("arguments" must be an object)");

  Result<ToolCall> call =
      make_tool_call(*tool, has_arguments ? Arguments(*given) : Arguments(), client);
  if (!call)
    return done(failure_json(
        {call.error().code, advice_for_model(*tool->actions.front(), call.error().text)}));
  if (call->describe) return done(describe_action(*call->operation));
  if (call->operation == &result_read_operation())
    return done(long_results_.read(call->arguments, client.owner));
  return *std::move(call);
}

Json Protocol::tool_response(const RpcRequest& request, const Client& client, Json result,
                             const Reception& reception) const {
  if (result.find("ok") == nullptr) result.set("ok", true);
  const bool is_error = is_failure(result);
  LongResults::ReadHandler on_read;
  if (reception.observed) {
    const ShownKeys whole = keys_shown_in(result);
    on_read = [note = reception.note, later = reads_to_keep(*reception.observed, whole),
               whole](const Json* page) {
      note(received_reads(later, page != nullptr ? keys_shown_in(*page) : whole));
    };
  }
  const Json shown = long_results_.fit(std::move(result), client.owner, std::move(on_read));
  if (reception.observed) reception.note(received_reads(*reception.observed, keys_shown_in(shown)));
  Json content;
  content.push(Json::object({{"type", "text"}, {"text", shown.dump()}}));
  return response(
      request,
      Json::object({{"content", content}, {"structuredContent", shown}, {"isError", is_error}}));
}

Json Protocol::response(const RpcRequest& request, Json result) const {
  if (stated_revision(request) != nullptr || request.method == "server/discover") {
    result.set("resultType", "complete");
    result.set("_meta", Json::object({{"io.modelcontextprotocol/serverInfo", server_info_}}));
  }
  return rpc_result(request.id, std::move(result));
}

}  // namespace waggle::gateway::mcp
