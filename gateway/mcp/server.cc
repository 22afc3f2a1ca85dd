#include "gateway/mcp/server.h"

#include <memory>
#include <utility>

namespace waggle::gateway::mcp {
namespace {

// The open calls of a batch share this. It sends their responses together when the last one has
// been answered or cancelled.
class BatchResponse {
 public:
  explicit BatchResponse(Server::Send send) : send_(std::move(send)) {}
  BatchResponse(const BatchResponse&) = delete;
  BatchResponse& operator=(const BatchResponse&) = delete;
  ~BatchResponse() {
    if (!responses_.is_null()) send_(responses_);
  }

  void add(const Json& response) { responses_.push(response); }

 private:
  Server::Send send_;
  Json responses_;
};

}  // namespace

Server::Server(ToolRunner& runner, std::string_view version, PathResolver resolve_path, Send send)
    : runner_(runner),
      protocol_(runner.options().role == Role::kObserver, version, long_results_),
      resolve_path_(std::move(resolve_path)),
      send_(std::move(send)) {}

void Server::receive(std::string_view line) {
  if (line.find_first_not_of(" \t\r") == std::string_view::npos) return;
  RpcMessage message = parse_rpc(line);
  if (!message.is_batch) return handle(std::move(message.requests.front()), send_);
  if (!accepts_batches_) return send_(unsupported_batch_error());
  const Send collect = std::bind_front(&BatchResponse::add, std::make_shared<BatchResponse>(send_));
  for (ParsedRequest& request : message.requests) handle(std::move(request), collect);
}

void Server::handle(ParsedRequest request, const Send& send) {
  if (!request) return send(request.error());
  if (request->id.is_null()) {
    if (const Json* target = cancelled_request(*request)) runner_.cancel(*target);
    return;
  }
  if (const auto error = Protocol::check_meta(*request)) return send(*error);
  // Clients send this to a throwaway process, which must not take the agent id.
  if (request->method != "server/discover") runner_.join();
  if (request->method == "initialize") {
    runner_.introduce();
    accepts_batches_ = negotiates_batches(*request);
  }

  const Client client{runner_.options().agent, runner_.options().swarm, {}, resolve_path_};
  auto call = protocol_.handle(*request, client);
  if (!call) return send(call.error());
  request->params.erase("arguments");
  runner_.add(request->id, *std::move(call),
              [this, asked = *request, client, send](Json result, const Reception& reception) {
                send(protocol_.tool_response(asked, client, std::move(result), reception));
              });
}

}  // namespace waggle::gateway::mcp
