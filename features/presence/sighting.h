#pragma once

#include <waggle/presence_types.h>

namespace waggle::presence {

// True if a watcher that holds one of the sightings would learn nothing from the other. The time
// matters only for a moving entity, whose position is extrapolated from it.
[[nodiscard]] inline bool equivalent(const Sighting& a, const Sighting& b) {
  // The confidence of a prediction is also that of the details.
  const auto expiry = [](const Sighting& one) {
    return one.predicted ? one.predicted->expires : -1;
  };
  return a.position == b.position && a.velocity == b.velocity && a.hops == b.hops &&
         expiry(a) == expiry(b) && (a.velocity == Vector{} || a.updated == b.updated) &&
         (a.details == b.details || *a.details == *b.details);
}

}  // namespace waggle::presence
