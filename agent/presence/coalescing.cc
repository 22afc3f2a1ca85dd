#include "agent/presence/coalescing.h"

#include <algorithm>
#include <cmath>

#include "features/presence/geometry.h"
#include "features/presence/settings.h"

namespace waggle::presence {
namespace {

// Even a change below the thresholds is sent after this time, so that readers converge.
constexpr Millis kMinorChangeDelay{10'000};

Coalescing thresholds_of(const Settings& settings) {
  if (settings.coalescing) return *settings.coalescing;
  switch (settings.power_mode.value_or(PowerMode::kHighAccuracy)) {
    case PowerMode::kBalanced:
      return {.min_distance = 1, .min_interval = Duration(200)};
    case PowerMode::kLowPower:
      return {.min_distance = 10, .min_interval = Duration(5'000)};
    case PowerMode::kAdaptive:
      return {.min_distance = 1};
    case PowerMode::kHighAccuracy:
      break;
  }
  return {};
}

bool reaches(double change, double threshold) {
  return change != 0 && std::abs(change) >= threshold;
}

bool readings_changed(const Settings& before, const Settings& after, double threshold) {
  const auto similar = [&](const auto& a, const auto& b) {
    const auto* from = std::get_if<double>(&a.second);
    const auto* to = std::get_if<double>(&b.second);
    return from != nullptr && to != nullptr ? a.first == b.first && !reaches(*to - *from, threshold)
                                            : a == b;
  };
  return reaches(after.confidence.value_or(1) - before.confidence.value_or(1), threshold) ||
         !std::ranges::equal(before.attributes.value_or(Attributes{}),
                             after.attributes.value_or(Attributes{}), similar);
}

Settings without_readings(Settings settings) {
  settings.attributes.reset();
  settings.confidence.reset();
  return settings;
}

bool motion_changed(const EntityState& sent, const EntityState& next, double threshold) {
  // A change of velocity counts as the distance that it makes in one second.
  if (reaches(std::sqrt(squared_distance(sent.velocity, next.velocity)), threshold)) return true;
  Position expected = sent.position;
  if (sent.settings->power_mode == PowerMode::kAdaptive)
    expected =
        Sighting{{}, sent.position, sent.velocity}.extrapolate(Duration((next.at - sent.at).count));
  return reaches(distance(expected, next.position), threshold);
}

}  // namespace

bool coalesces(const SettingsPtr& settings) {
  return settings && !is_durable(settings) && thresholds_of(*settings) != Coalescing{};
}

Millis hold_time(const EntityState& sent, const EntityState& next) {
  const Coalescing thresholds = thresholds_of(*sent.settings);
  const bool same_settings = sent.settings == next.settings;
  // A new status or privacy control must not wait.
  if (!same_settings && without_readings(*sent.settings) != without_readings(*next.settings))
    return {};
  const bool major =
      motion_changed(sent, next, thresholds.min_distance) ||
      (!same_settings && readings_changed(*sent.settings, *next.settings, thresholds.min_change));
  const Millis hold =
      std::max(Millis{thresholds.min_interval.count()}, major ? Millis{} : kMinorChangeDelay);
  const Millis lifetime = lifetime_of(sent.settings);
  return lifetime > Millis{} ? std::min(hold, Millis{lifetime.count / 2}) : hold;
}

}  // namespace waggle::presence
