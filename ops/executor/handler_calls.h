#pragma once

// Recognizes the calls of the state-request handler. The round waits for the handler, so they must
// not wait for the round.

#include <chrono>
#include <memory>
#include <optional>

#include "ops/executor/agent_callbacks.h"
#include "ops/ordering/call_scheduler.h"
#include "ops/ordering/running_handlers.h"

namespace waggle::cli {

class HandlerCallTracker {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Origin : std::uint8_t { kNoHandlerRuns, kHandler, kUnknown };

  explicit HandlerCallTracker(HandlerCalls marking) : marking_(marking) {}

  // Returns a handler that counts as running while `handler` runs.
  [[nodiscard]] StateHandler watch(StateHandler handler) const {
    if (marking_ == HandlerCalls::kNone) return handler;
    return RunningHandlers::watch(running_, std::move(handler));
  }
  // For a handler that gets its request as a delivery.
  [[nodiscard]] RunningHandlers& running() { return *running_; }

  [[nodiscard]] Origin origin_of(bool marked) const {
    if (!running_->any()) return Origin::kNoHandlerRuns;
    return marked || marking_ == HandlerCalls::kUnmarked ? Origin::kHandler : Origin::kUnknown;
  }
  void on_held(RequestId call, Origin origin) {
    if (origin != Origin::kUnknown || marking_ != HandlerCalls::kMarked) return;
    unmarked_call_ = call;
    if (!unmarked_until_) unmarked_until_ = Clock::now() + kUnmarkedCallWait;
  }
  // Lets an unmarked call pass the rounds once it has been held for too long.
  void advance(CallScheduler& scheduler) {
    if (unmarked_until_ && (!scheduler.is_held(unmarked_call_) || !running_->any()))
      unmarked_until_.reset();
    if (!unmarked_until_ || Clock::now() < *unmarked_until_) return;
    unmarked_until_.reset();
    scheduler.release_rounds_before(unmarked_call_);
  }
  [[nodiscard]] std::optional<Clock::time_point> next_expiry() const { return unmarked_until_; }

 private:
  static constexpr auto kUnmarkedCallWait = std::chrono::seconds(1);

  const HandlerCalls marking_;
  const std::shared_ptr<RunningHandlers> running_ = std::make_shared<RunningHandlers>();
  // The last unmarked call that was held while a handler ran, and when it counts as the handler's.
  RequestId unmarked_call_;
  std::optional<Clock::time_point> unmarked_until_;
};

}  // namespace waggle::cli
