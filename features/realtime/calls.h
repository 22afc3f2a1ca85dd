#pragma once

// What an application asks of its agent's real-time client, and the responses.

#include <memory>
#include <string>
#include <utility>
#include <variant>

#include <waggle/realtime_types.h>

#include "protocol/calls/realtime.h"
#include "protocol/values/record.h"

namespace waggle::realtime {

struct JoinCall {
  std::shared_ptr<const Simulation> simulation = std::make_shared<const Simulation>();
  std::uint64_t rate = kTicksPerSecond;
  bool binary = false;  // for all responses until the agent leaves
};
struct LeaveCall {};
struct ViewCall {};
// While paused, the changes of all categories are coalesced instead of delivered. Has no response.
struct PauseCall {
  bool paused = false;
};

struct Call {
  std::string category;
  std::variant<JoinCall, LeaveCall, Update, ViewCall, PauseCall> what;
};

struct Response {
  std::variant<std::monostate, Answer, Snapshot, View, Change> what;
  bool binary = false;  // a front end must not decode the states as JSON
};

[[nodiscard]] inline RealtimeCommand command(Call call, RequestId request = {}) {
  return {request, std::make_shared<const Call>(std::move(call))};
}

[[nodiscard]] inline RealtimeDelivery delivery(RequestId request, Response response) {
  return {request, std::make_shared<const Response>(std::move(response))};
}

}  // namespace waggle::realtime
