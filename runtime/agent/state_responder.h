#pragma once

// Runs an application's state-request handler on the threads of a HandlerPool. A slow handler
// therefore delays neither heartbeats, nor later rounds, nor the other agents of the process.

#include <functional>
#include <memory>
#include <stop_token>
#include <vector>

#include "base/status.h"
#include "runtime/agent/handler_pool.h"

namespace waggle {

struct OfferCommand;
struct StateReplyCommand;
struct StateRequested;

// Returns the agent's current values. After an error the agent does not answer that round.
// The token is stopped when the agent closes. Calls overlap if one of them is slow.
using StateHandler =
    std::function<Result<std::vector<OfferCommand>>(const StateRequested&, const std::stop_token&)>;

class StateResponder {
 public:
  using Reply = std::function<void(StateReplyCommand)>;
  StateResponder(StateHandler handler, Reply reply);

  // Thread-safe. A request whose round times out while it is queued is dropped.
  void ask(const StateRequested& request);
  // No call starts and no reply is sent afterwards. Waits for the running calls until `deadline`,
  // and then abandons them.
  void stop(HandlerPool::Clock::time_point deadline);

 private:
  std::shared_ptr<const StateHandler> handler_;  // an abandoned call keeps it alive
  Reply reply_;
  HandlerPool pool_;
};

}  // namespace waggle
