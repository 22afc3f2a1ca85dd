#pragma once

#include <concepts>
#include <variant>

#include "protocol/event.h"

namespace waggle {

// Messages that promise nothing about being current, so a deposed coordinator may still send them.
template <typename T>
concept BestEffortMessage =
    std::same_as<T, HeartbeatAck> || std::same_as<T, NoSession> || std::same_as<T, Attached> ||
    std::same_as<T, EphemeralResult> || std::same_as<T, EphemeralState> ||
    std::same_as<T, PresenceReply> || std::same_as<T, SubscriptionUpdate>;

// Whether only the store's present owner may send this: replies to reads, writes, claims and
// hellos.
[[nodiscard]] inline bool needs_authority(const Send& send) {
  const auto* reply = std::get_if<SendTo>(&send);
  if (reply == nullptr)
    return std::holds_alternative<SendReceipts>(send) || std::holds_alternative<SendHistory>(send);
  return std::visit([]<typename T>(const T&) { return !BestEffortMessage<T>; }, *reply->message);
}

}  // namespace waggle
