#pragma once

// Runs an application's state-request handler on its own thread, one round at a time. A slow
// handler therefore delays neither heartbeats nor the other agents of the process.

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "protocol/event.h"

namespace waggle {

// Returns the agent's current values. After an error the agent does not answer that round.
// The token is stopped when the agent closes.
using StateHandler =
    std::function<Result<std::vector<OfferCommand>>(const StateRequested&, const std::stop_token&)>;

class StateResponder {
 public:
  using Reply = std::function<void(StateReplyCommand)>;
  StateResponder(StateHandler handler, Reply reply);

  // Thread-safe. A request whose round times out while it is queued is dropped.
  void ask(const StateRequested& request);
  // Waits for a running handler. No handler or reply runs afterwards.
  void stop();

 private:
  struct Queued {
    StateRequested request;
    std::chrono::steady_clock::time_point since;
  };
  void run(const std::stop_token& stop);

  StateHandler handler_;
  Reply reply_;
  std::mutex mutex_;
  std::condition_variable_any queued_;
  std::deque<Queued> queue_;
  std::jthread thread_;
};

}  // namespace waggle
