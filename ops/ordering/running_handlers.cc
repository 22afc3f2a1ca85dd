#include "ops/ordering/running_handlers.h"

#include <utility>

#include "protocol/calls/rounds.h"

namespace waggle::cli {

StateHandler RunningHandlers::watch(std::shared_ptr<RunningHandlers> running,
                                    StateHandler handler) {
  if (!handler) return {};
  return [running = std::move(running), handler = std::move(handler)](const StateRequested& request,
                                                                      const std::stop_token& stop) {
    running->begin(request);
    // The handler may throw.
    const auto end = [round = request.round](RunningHandlers* self) { self->end(round); };
    const std::unique_ptr<RunningHandlers, decltype(end)> scope(running.get(), end);
    return handler(request, stop);
  };
}

void RunningHandlers::begin(const StateRequested& request) {
  const MutexLock lock(mutex_);
  deadlines_[request.round] = Clock::now() + std::chrono::milliseconds(request.remaining_millis);
  forget_expired();
}

void RunningHandlers::end(RoundId round) {
  const MutexLock lock(mutex_);
  deadlines_.erase(round);
  forget_expired();
}

bool RunningHandlers::any() {
  if (!maybe_any_) return false;
  const MutexLock lock(mutex_);
  forget_expired();
  return maybe_any_;
}

void RunningHandlers::forget_expired() {
  std::erase_if(deadlines_, [now = Clock::now()](const auto& one) { return one.second <= now; });
  maybe_any_ = !deadlines_.empty();
}

}  // namespace waggle::cli
