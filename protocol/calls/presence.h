#pragma once

// Presence calls and events.

#include <memory>

#include "protocol/call.h"

namespace waggle {

namespace presence {
struct Call;
struct Response;
}  // namespace presence
// Answered by a PresenceDelivery or a CommandFailed.
struct PresenceCommand {
  static constexpr CommandKind kKind{12};
  RequestId request;
  std::shared_ptr<const presence::Call> call;
};
struct PresenceDelivery {
  static constexpr DeliveryKind kKind{24};
  RequestId request;  // 0: the response holds events
  std::shared_ptr<const presence::Response> response;
};

}  // namespace waggle
