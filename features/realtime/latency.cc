#include "features/realtime/latency.h"

#include <algorithm>

namespace waggle::realtime {
namespace {

constexpr std::size_t kLatencySamples = 9;
// For jitter, and for the age of the picture when the player acted on it.
constexpr Duration kRewindSlack{50};

}  // namespace

void Latency::add_sample(Millis round_trip) {
  if (samples_.size() == kLatencySamples) samples_.pop_front();
  samples_.emplace_back(round_trip.count);
  sorted_.assign(samples_.begin(), samples_.end());
  std::ranges::sort(sorted_);
}

Duration Latency::round_trip() const {
  return sorted_[(sorted_.size() - 1) / 2];
}

Rewind Latency::rewind(double claimed_tick, Millis uptime, const Timing& timing) const {
  Rewind result{0, {round_trip()}};
  const double now = fractional_tick_at(uptime);
  if (claimed_tick == 0 || claimed_tick >= now) return result;
  const Duration limit =
      std::min(timing.max_rewind, round_trip() + timing.interpolation_delay + kRewindSlack);
  const double granted = std::max(claimed_tick, now - to_ticks(limit.count()));
  result.compensation.clamped = granted > claimed_tick;
  result.compensation.rewind = to_duration(now - granted);
  if (granted < now) result.view_tick = granted;
  return result;
}

}  // namespace waggle::realtime
