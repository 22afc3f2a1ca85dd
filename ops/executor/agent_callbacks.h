#pragma once

// How an AgentExecutor reaches its owner.

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/json/json_document.h"
#include "protocol/event.h"

namespace waggle::cli {

// How to recognize the calls of the state-request handler, which must not wait for the round.
enum class HandlerCalls : std::uint8_t {
  kUnmarked,      // any call made while it runs may be one
  kMarked,        // by Request::from_handler, unless it has passed the work to another thread
  kAlwaysMarked,  // by Request::from_handler alone
  kNone,          // it cannot call this agent
};

// All are optional. The executor fills in the missing ones before its components see them.
struct AgentCallbacks {
  std::function<void(const Json&)> on_event{};         // events that answer no request
  std::function<void(std::string_view)> on_notice{};   // messages for a log
  std::function<void(const Delivery&)> on_delivery{};  // every delivery, after its event or reply
  std::function<void()> on_first_state{};  // the replica has caught up for the first time
  std::function<bool()> is_backlogged{};   // while true, "lagged" replaces changes
  bool hands_over_changes = false;         // every change and every reply reaches the application
  HandlerCalls handler_calls = HandlerCalls::kUnmarked;
};

}  // namespace waggle::cli
