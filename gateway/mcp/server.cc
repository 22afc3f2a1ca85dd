#include "gateway/mcp/server.h"

#include <utility>

namespace waggle::gateway::mcp {

Server::Server(ToolRunner& runner, std::string_view version, Send send)
    : runner_(runner),
      protocol_(runner.options().role == Role::kObserver, version, long_results_),
      send_(std::move(send)) {}

void Server::receive(std::string_view line) {
  if (line.find_first_not_of(" \t\r") == std::string_view::npos) return;
  auto request = parse_rpc(line);
  if (!request) return send_(request.error());
  if (request->id.is_null()) {
    if (const Json* target = cancelled_request(*request)) runner_.cancel(*target);
    return;
  }
  if (const auto error = Protocol::check_meta(*request)) return send_(*error);
  // Clients send this to a throwaway process, which must not take the agent id.
  if (request->method != "server/discover") runner_.join();
  if (request->method == "initialize") runner_.introduce();

  const Client client{runner_.options().agent, runner_.options().swarm};
  auto call = protocol_.handle(*request, client);
  if (!call) return send_(call.error());
  request->params.erase("arguments");
  runner_.add(request->id, *std::move(call),
              [this, asked = *request, client](Json result, const Reception& reception) {
                send_(protocol_.tool_response(asked, client, std::move(result), reception));
              });
}

}  // namespace waggle::gateway::mcp
