#pragma once

#include <waggle/presence_types.h>

namespace waggle::presence {

// True if a watcher that holds one of the sightings would learn nothing from the other. The time
// matters only for a moving entity, whose position is extrapolated from it.
[[nodiscard]] inline bool equivalent(const Sighting& a, const Sighting& b) {
  return a.position == b.position && a.velocity == b.velocity &&
         (a.velocity == Vector{} || a.updated == b.updated) &&
         (a.details == b.details || *a.details == *b.details);
}

}  // namespace waggle::presence
