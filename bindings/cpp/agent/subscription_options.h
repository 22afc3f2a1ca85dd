#pragma once

// Converts the public subscription types.

#include <optional>

#include <waggle/agent.h>

#include "protocol/sessions/subscription.h"

namespace waggle {

[[nodiscard]] Result<DeliveryOptions> to_delivery_options(const SubscriptionOptions& options);
[[nodiscard]] Result<KeySubscription> to_key_subscription(const Subscription& subscription);
// Empty for a full replica. Includes the reserved keys that the callbacks in `events` need.
[[nodiscard]] Result<std::optional<PartialReplicaOptions>> to_partial_replica(
    const AgentConfig& config, const AgentEvents& events);

}  // namespace waggle
