#include "protocol/sessions/delivery_options.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "base/excerpt.h"

namespace waggle {
namespace {

constexpr std::array<std::string_view, 4> kConsistencyNames{"eventual", "strong", "temporal",
                                                            "spatial"};

}  // namespace

std::string_view to_text(ConsistencyLevel level) {
  return kConsistencyNames.at(static_cast<std::size_t>(level));
}

Result<ConsistencyLevel> parse_consistency(std::string_view text) {
  const auto* const found = std::ranges::find(kConsistencyNames, text);
  if (found == kConsistencyNames.end()) {
    return failed(Code::kRejected, "unknown consistency level '" + beginning_of(text, 64) +
                                       "'; use eventual, strong, temporal or spatial");
  }
  return static_cast<ConsistencyLevel>(found - kConsistencyNames.begin());
}

Status check_delivery_options(const DeliveryOptions& options) {
  if (options.consistency > ConsistencyLevel::kSpatial) {
    return failed(Code::kUnsupported, "unknown consistency level");
  }
  if (options.priority > kHighestPriority) {
    return failed(Code::kRejected, "priority must be between 0 and 9");
  }
  for (const Millis duration :
       {options.min_interval, options.batch_window, options.max_staleness, options.ttl}) {
    if (duration < Millis{0} || duration > kLongestWait) {
      return failed(Code::kRejected, "a subscription's durations must be between 0 and one year");
    }
  }
  const bool temporal = options.consistency == ConsistencyLevel::kTemporal;
  if (temporal != (options.max_staleness > Millis{0})) {
    return failed(Code::kRejected, temporal ? "temporal consistency requires max_staleness"
                                            : "max_staleness requires temporal consistency");
  }
  if (temporal && std::max(options.min_interval, options.batch_window) > options.max_staleness) {
    return failed(Code::kRejected,
                  "max_hz or batch would delay updates for longer than max_staleness");
  }
  return {};
}

Result<Millis> interval_for_frequency(double hertz) {
  constexpr double kLowestHertz = 1e-6;
  if (!std::isfinite(hertz) || hertz < kLowestHertz) {
    return failed(Code::kRejected, "max_hz must be a number of at least 0.000001");
  }
  return Millis{static_cast<std::int64_t>(std::ceil(1000.0 / hertz))};
}

}  // namespace waggle
