#pragma once

// Changing the subscriptions of a partial replica.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/call.h"
#include "protocol/sessions/subscription.h"

namespace waggle {

struct SubscriptionCommand {
  static constexpr CommandKind kKind{11};
  enum class Verb : std::uint8_t { kList, kSubscribe, kUnsubscribe };
  RequestId request{};
  Verb verb = Verb::kList;
  KeySubscription subscription{};
};

struct SubscriptionState {
  KeySubscription subscription;  // its ttl is the time remaining
  std::optional<Cursor> cursor;  // empty until its keys have arrived
};

// Answers a SubscriptionCommand with the subscriptions now in effect.
struct SubscriptionsListed {
  static constexpr DeliveryKind kKind{22};
  RequestId request;
  std::vector<SubscriptionState> subscriptions;
};

struct SubscriptionExpired {
  static constexpr DeliveryKind kKind{23};
  std::string name;
};

}  // namespace waggle
