#pragma once

#include "protocol/event.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/session.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/store_reads.h"

namespace waggle {

// Messages that promise nothing about being current, so a deposed coordinator may still send them.
[[nodiscard]] inline bool is_best_effort(const Message& message) {
  return holds_alternative<HeartbeatAck>(message) || holds_alternative<NoSession>(message) ||
         holds_alternative<Attached>(message) || holds_alternative<EphemeralResult>(message) ||
         holds_alternative<EphemeralState>(message) || holds_alternative<PresenceReply>(message) ||
         holds_alternative<SubscriptionUpdate>(message);
}

// Whether only the store's present owner may send this: replies to reads, writes, claims and
// hellos.
[[nodiscard]] inline bool needs_authority(const Send& send) {
  const auto* reply = get_if<SendTo>(&send);
  if (reply == nullptr)
    return holds_alternative<SendReceipts>(send) || holds_alternative<SendHistory>(send);
  return !is_best_effort(*reply->message);
}

}  // namespace waggle
