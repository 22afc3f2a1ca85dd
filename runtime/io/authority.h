#pragma once

#include "protocol/event.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/session.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/storage/store_reads.h"

namespace waggle {

// Messages that promise nothing about being current, so a deposed coordinator may still send them.
[[nodiscard]] inline bool is_best_effort(const Message& message) {
  return is_one_of<HeartbeatAck, NoSession, Attached, EphemeralResult, EphemeralState,
                   PresenceReply, SubscriptionUpdate>(message);
}

// Whether only the store's present owner may send this: replies to reads, writes, claims and
// hellos.
[[nodiscard]] inline bool needs_authority(const Send& send) {
  const auto* reply = get_if<SendTo>(&send);
  if (reply == nullptr) return is_one_of<SendReceipts, SendHistory, SendValues>(send);
  return !is_best_effort(*reply->message);
}

}  // namespace waggle
