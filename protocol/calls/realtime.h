#pragma once

// Real-time calls and changes.

#include <memory>

#include "protocol/call.h"

namespace waggle {

namespace realtime {
struct Call;
struct Response;
}  // namespace realtime
// Answered by a RealtimeDelivery or a CommandFailed.
struct RealtimeCommand {
  static constexpr CommandKind kKind{13};
  RequestId request;
  std::shared_ptr<const realtime::Call> call;
};
struct RealtimeDelivery {
  static constexpr DeliveryKind kKind{25};
  RequestId request;  // 0: the response is a change
  std::shared_ptr<const realtime::Response> response;
};

}  // namespace waggle
