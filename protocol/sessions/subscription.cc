#include "protocol/sessions/subscription.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "protocol/writes/shape.h"

namespace waggle {

Status check_subscription(const KeySubscription& subscription) {
  if (subscription.patterns.empty() ||
      subscription.patterns.size() > limits::kSubscriptionPatterns) {
    return failed(Code::kRejected, fmt::format("a subscription needs 1 to {} patterns",
                                               limits::kSubscriptionPatterns));
  }
  for (const std::string& pattern : subscription.patterns) {
    if (const Status valid = check_key(pattern); !valid) {
      return failed(Code::kRejected, "invalid subscription pattern: " + valid.error().text);
    }
  }
  if (const Status valid = check_key(subscription.name); !valid) {
    return failed(Code::kRejected, "invalid subscription name: " + valid.error().text);
  }
  if (subscription.options.consistency == ConsistencyLevel::kSpatial) {
    return failed(Code::kRejected,
                  "keys have no position; spatial consistency is for presence watches");
  }
  return check_delivery_options(subscription.options);
}

Status check_partial_replica(const PartialReplicaOptions& options) {
  if (options.subscriptions.size() > limits::kSubscriptions) {
    return failed(Code::kRejected, fmt::format("an agent can have at most {} subscriptions",
                                               limits::kSubscriptions));
  }
  std::set<std::string> names;
  for (const KeySubscription& subscription : options.subscriptions) {
    if (Status valid = check_subscription(subscription); !valid) return valid;
    if (!names.insert(subscription.name).second) {
      return failed(Code::kRejected,
                    fmt::format("two subscriptions are named '{}'", subscription.name));
    }
  }
  return {};
}

Status check_unpaced(const KeySubscription& subscription) {
  const DeliveryOptions& options = subscription.options;
  if (options.min_interval == Millis{0} && options.batch_window == Millis{0} &&
      options.bytes_per_second == 0)
    return {};
  return failed(Code::kRejected,
                fmt::format("subscription '{}' cannot have max_hz, batch or bandwidth: in interval "
                            "mode, each sync fetches all changes at once",
                            subscription.name));
}

Status check_unpaced(const PartialReplicaOptions& options) {
  for (const KeySubscription& subscription : options.subscriptions)
    if (Status unpaced = check_unpaced(subscription); !unpaced) return unpaced;
  if (options.bytes_per_second == 0) return {};
  return failed(
      Code::kRejected,
      "there can be no total bandwidth: in interval mode, each sync fetches all changes at once");
}

bool selects_key(const std::vector<std::string>& patterns, const Key& key) {
  return std::ranges::any_of(
      patterns, [&](const std::string& pattern) { return glob_match(pattern, key.value()); });
}

bool patterns_may_overlap(const std::vector<std::string>& first,
                          const std::vector<std::string>& second) {
  std::vector<std::string_view> prefixes(second.size());
  std::ranges::transform(second, prefixes.begin(), glob_prefix);
  return std::ranges::any_of(first, [&](const std::string& pattern) {
    const std::string_view prefix = glob_prefix(pattern);
    return std::ranges::any_of(prefixes, [&](std::string_view other) {
      return prefix.starts_with(other) || other.starts_with(prefix);
    });
  });
}

}  // namespace waggle
