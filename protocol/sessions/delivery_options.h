#pragma once

// How a reader wants its updates delivered. Key subscriptions and presence watches share these
// options; coordinator/delivery/ enforces them.

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "base/time.h"

namespace waggle {

// DO NOT CHANGE the numbers: they are part of the wire format.
enum class ConsistencyLevel : std::uint8_t {
  kEventual = 0,  // reads use the replica as it is
  kStrong = 1,    // the coordinator confirms every read
  kTemporal = 2,  // reads are at most `max_staleness` old
  kSpatial = 3,   // the update rate falls with distance; entities only
};

[[nodiscard]] std::string_view to_text(ConsistencyLevel level);
[[nodiscard]] Result<ConsistencyLevel> parse_consistency(std::string_view text);

inline constexpr std::uint8_t kHighestPriority = 9;
inline constexpr std::uint8_t kDefaultPriority = 5;

// Zero means "no limit" for every duration and for the budget.
struct DeliveryOptions {
  ConsistencyLevel consistency = ConsistencyLevel::kEventual;
  std::uint8_t priority = kDefaultPriority;  // higher goes first
  Millis min_interval{};                     // between two batches: 1 / maximum frequency
  Millis batch_window{};                     // how long the first update waits for others
  Millis max_staleness{};                    // required by kTemporal, otherwise zero
  Millis ttl{};                              // the subscription expires after this long
  std::uint64_t bytes_per_second = 0;
  friend bool operator==(const DeliveryOptions&, const DeliveryOptions&) = default;
};

[[nodiscard]] Status check_delivery_options(const DeliveryOptions& options);
// Rounds up to whole milliseconds. Rejects NaN and frequencies that are not positive.
[[nodiscard]] Result<Millis> interval_for_frequency(double hertz);

}  // namespace waggle
