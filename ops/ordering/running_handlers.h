#pragma once

// Tells whether the application is answering a state request. Its handler may call the agent, and
// the round waits for it, so such a call must not wait for the round. Thread-safe.

#include <atomic>
#include <chrono>
#include <map>
#include <memory>

#include "base/ids.h"
#include "base/mutex.h"
#include "runtime/agent/state_responder.h"

namespace waggle::cli {

class RunningHandlers {
 public:
  // Returns a handler that calls begin() and end() around `handler`, or none if that is empty.
  [[nodiscard]] static StateHandler watch(std::shared_ptr<RunningHandlers> running,
                                          StateHandler handler);

  void begin(const StateRequested& request);
  void end(RoundId round);
  // A handler counts only until its round's deadline.
  [[nodiscard]] bool any();

 private:
  using Clock = std::chrono::steady_clock;

  void forget_expired() WAGGLE_REQUIRES(mutex_);

  std::atomic<bool> maybe_any_ = false;  // spares most calls the mutex
  Mutex mutex_;
  std::map<RoundId, Clock::time_point> deadlines_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::cli
