#pragma once

// The keys that a partial replica follows.

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/sessions/delivery_options.h"

namespace waggle {

struct KeySubscription {
  std::string name;
  std::vector<std::string> patterns;  // keys or globs
  DeliveryOptions options{};
};

// The part of a swarm that an agent starts with.
struct PartialReplicaOptions {
  std::vector<KeySubscription> subscriptions{};
  std::uint64_t bytes_per_second = 0;  // shared by all subscriptions; 0: no limit
};

[[nodiscard]] Status check_subscription(const KeySubscription& subscription);
[[nodiscard]] Status check_partial_replica(const PartialReplicaOptions& options);
// In interval mode each sync fetches all changes at once, so pacing would have no effect.
[[nodiscard]] Status check_unpaced(const KeySubscription& subscription);
[[nodiscard]] Status check_unpaced(const PartialReplicaOptions& options);
[[nodiscard]] bool selects_key(const std::vector<std::string>& patterns, const Key& key);
// Compares only the text before the first wildcard, so it may report an overlap that is none.
[[nodiscard]] bool patterns_may_overlap(const std::vector<std::string>& first,
                                        const std::vector<std::string>& second);

}  // namespace waggle
