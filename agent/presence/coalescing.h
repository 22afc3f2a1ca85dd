#pragma once

// Decides how long an agent may hold back an update of one of its entities.

#include "base/time.h"
#include "features/presence/calls.h"

namespace waggle::presence {

struct EntityState {
  Position position;
  Vector velocity{};
  SettingsPtr settings;
  Instant at;  // when the application set it
};

// False if every update is sent at once.
[[nodiscard]] bool coalesces(const SettingsPtr& settings);
// The time from sending `sent` until `next` must be sent. REQUIRES: coalesces(sent.settings).
[[nodiscard]] Millis hold_time(const EntityState& sent, const EntityState& next);

}  // namespace waggle::presence
