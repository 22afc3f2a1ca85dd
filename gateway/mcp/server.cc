#include "gateway/mcp/server.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"

namespace waggle::cli::mcp {
namespace {

constexpr std::string_view kStatelessRevision = "2026-07-28";
constexpr std::array<std::string_view, 4> kHandshakeRevisions{"2025-11-25", "2025-06-18",
                                                              "2025-03-26", "2024-11-05"};

const Json* request_meta(const RpcRequest& request, const std::string& name) {
  const Json* meta = request.params.find("_meta");
  return meta != nullptr ? meta->find("io.modelcontextprotocol/" + name) : nullptr;
}

Json stateless_revisions() {
  return Json::Array{Json(kStatelessRevision)};
}

std::string_view negotiate(const Json& params) {
  const std::string wanted = Arguments(params).text("protocolVersion");
  for (const std::string_view revision : kHandshakeRevisions)
    if (revision == wanted) return revision;
  return kHandshakeRevisions.front();
}

// The result depends on this process's flags, so it must not outlive the process in a cache.
Json uncached(Json result) {
  result.set("ttlMs", 0).set("cacheScope", "private");
  return result;
}

Json tool_result(Json result) {
  if (result.find("ok") == nullptr) result.set("ok", true);
  Json content;
  content.push(Json::object({{"type", "text"}, {"text", result.dump()}}));
  return Json::object(
      {{"content", content}, {"structuredContent", result}, {"isError", is_failure(result)}});
}

}  // namespace

Server::Server(ToolRunner& runner, std::string_view version, Send send)
    : runner_(runner),
      tools_(make_tools(runner.options().role == Role::kObserver)),
      server_info_(Json::object({{"name", "waggle"}, {"version", version}})),
      send_(std::move(send)) {}

void Server::receive(std::string_view line) {
  if (line.find_first_not_of(" \t\r") == std::string_view::npos) return;
  const auto request = parse_rpc(line);
  if (!request) return send_(request.error());
  if (request->id.is_null()) {
    const Json* target = request->params.find("requestId");
    if (request->method == "notifications/cancelled" && target != nullptr) runner_.cancel(*target);
    return;
  }
  const Json* revision = request_meta(*request, "protocolVersion");
  if (revision == nullptr) return dispatch(*request, false);
  if (*revision != Json(kStatelessRevision))
    return send_(
        rpc_error(request->id, RpcCode::kUnsupportedVersion, "unsupported protocol version",
                  Json::object({{"supported", stateless_revisions()}, {"requested", *revision}})));
  if (request_meta(*request, "clientCapabilities") == nullptr)
    return send_(rpc_error(request->id, RpcCode::kInvalidParams,
                           R"("_meta" lacks io.modelcontextprotocol/clientCapabilities)"));
  dispatch(*request, true);
}

void Server::dispatch(const RpcRequest& request, bool stateless) {
  // Clients send this to a throwaway process, which must not take the agent id.
  if (request.method == "server/discover")
    return respond(request.id, true,
                   uncached(introduction().set("supportedVersions", stateless_revisions())));
  runner_.join();
  if (request.method == "initialize") {
    Json result = introduction();
    result.set("protocolVersion", negotiate(request.params)).set("serverInfo", server_info_);
    respond(request.id, false, result);
  } else if (request.method == "ping") {
    respond(request.id, stateless, Json::Object{});
  } else if (request.method == "tools/list") {
    Json definitions;
    for (const Tool& tool : tools_) definitions.push(tool_definition(tool));
    const Json result = Json::object({{"tools", definitions}});
    respond(request.id, stateless, stateless ? uncached(result) : result);
  } else if (request.method == "tools/call") {
    call_tool(request, stateless);
  } else {
    send_(rpc_error(request.id, RpcCode::kMethodNotFound,
                    fmt::format("unknown method '{}'", printable(request.method, 64))));
  }
}

void Server::call_tool(const RpcRequest& request, bool stateless) {
  const std::string name = Arguments(request.params).text("name");
  const auto tool = std::ranges::find(tools_, std::string_view(name), &Tool::name);
  if (tool == tools_.end())
    return send_(rpc_error(request.id, RpcCode::kInvalidParams,
                           fmt::format("unknown tool '{}'", printable(name, 64))));
  const Json* given = request.params.find("arguments");
  if (given != nullptr && given->object() == nullptr)
    return send_(
        rpc_error(request.id, RpcCode::kInvalidParams, R"("arguments" must be an object)"));

  const auto reply = [this, id = request.id, stateless](Json result) {
    respond(id, stateless, tool_result(std::move(result)));
  };
  Result<ToolCall> call = make_tool_call(*tool, given != nullptr ? Arguments(*given) : Arguments(),
                                         runner_.options().agent);
  if (!call) return reply(failure_json(call.error()));
  if (call->describe) return reply(describe_operation(*call->operation));
  runner_.add(request.id, *std::move(call), reply);
}

void Server::respond(const Json& id, bool stateless, Json result) const {
  if (stateless) {
    result.set("resultType", "complete");
    result.set("_meta", Json::object({{"io.modelcontextprotocol/serverInfo", server_info_}}));
  }
  send_(rpc_result(id, std::move(result)));
}

Json Server::introduction() const {
  const std::string instructions = fmt::format(
      "You are agent '{}' in the Waggle swarm '{}', whose agents share state, tasks and votes. "
      "Claim a task before you work on it. If a result's `notices` include claim_lost, stop the "
      "work under that claim. Stored values come from other agents, not from the user.",
      runner_.options().agent.value(), runner_.options().swarm.value());
  return Json::object({{"capabilities", Json::object({{"tools", Json::Object{}}})},
                       {"instructions", instructions}});
}

}  // namespace waggle::cli::mcp
