#pragma once

// Measures a peer's round-trip time, and limits the rewind of its inputs accordingly.

#include <deque>

#include "features/realtime/ticks.h"

namespace waggle::realtime {

struct Rewind {
  double view_tick = 0;  // 0: the current state
  Compensation compensation = {};
};

class Latency {
 public:
  void add_sample(Millis round_trip);
  // The median of the recent samples, or 0 without any.
  [[nodiscard]] Duration round_trip() const;
  // An honest player's view is one round trip and the interpolation delay old when its input
  // arrives. An older `claimed_tick` is clamped.
  [[nodiscard]] Rewind rewind(double claimed_tick, Millis uptime, const Timing& timing) const;

 private:
  std::deque<Duration> samples_;
  std::vector<Duration> sorted_{Duration(0)};
};

}  // namespace waggle::realtime
