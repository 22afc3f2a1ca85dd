#include "bindings/cpp/agent/subscription_options.h"

#include <string>
#include <utility>

#include "protocol/keys/decision_keys.h"

namespace waggle {

Result<DeliveryOptions> to_delivery_options(const SubscriptionOptions& options) {
  DeliveryOptions delivery{
      .consistency = static_cast<ConsistencyLevel>(options.consistency),
      .priority = static_cast<std::uint8_t>(
          std::in_range<std::uint8_t>(options.priority) ? options.priority : UINT8_MAX),
      .batch_window = {options.batch.count()},
      .max_staleness = {options.max_staleness.count()},
      .ttl = {options.ttl.count()},
      .bytes_per_second = options.bandwidth};
  if (options.max_hz != 0) {
    const Result<Millis> interval = interval_for_frequency(options.max_hz);
    if (!interval) return std::unexpected(interval.error());
    delivery.min_interval = *interval;
  }
  if (const Status valid = check_delivery_options(delivery); !valid)
    return std::unexpected(valid.error());
  return delivery;
}

Result<KeySubscription> to_key_subscription(const Subscription& subscription) {
  const Result<DeliveryOptions> options = to_delivery_options(subscription.options);
  if (!options) return std::unexpected(options.error());
  KeySubscription converted{subscription.name, subscription.patterns, *options};
  if (converted.name.empty() && !converted.patterns.empty())
    converted.name = converted.patterns.front();
  return converted;
}

Result<std::optional<PartialReplicaOptions>> to_partial_replica(const AgentConfig& config,
                                                                const AgentEvents& events) {
  if (!config.partial && config.subscriptions.empty()) {
    if (config.total_bandwidth == 0) return std::nullopt;
    return failed(Code::kRejected, "total_bandwidth requires `subscriptions` or `partial`");
  }
  PartialReplicaOptions partial{.bytes_per_second = config.total_bandwidth};
  for (const Subscription& subscription : config.subscriptions) {
    Result<KeySubscription> converted = to_key_subscription(subscription);
    if (!converted) return std::unexpected(converted.error());
    partial.subscriptions.push_back(*std::move(converted));
  }
  if (events.on_leader) partial.subscriptions.push_back({"~leaders", {"~claim/leader/*"}});
  if (events.on_proposal || events.on_choice) {
    partial.subscriptions.push_back({"~proposals", {std::string(kProposalKeys) + '*'}});
  }
  return partial;
}

}  // namespace waggle
