#pragma once

// How an entity's settings combine. The agent and the coordinator follow the same rules.

#include "base/time.h"
#include "features/presence/calls.h"

namespace waggle::presence {

// Applies the members that `changes` sets. Returns `current` itself if nothing changes.
[[nodiscard]] SettingsPtr merged(const SettingsPtr& current, const SettingsPtr& changes);
// The shorter of ttl and retention; zero if there is neither.
[[nodiscard]] Millis lifetime_of(const SettingsPtr& settings);
// A prediction lasts no longer than a real update would.
[[nodiscard]] Millis lifetime_of(const SettingsPtr& settings, const Prediction& prediction);
// The settings that readers see while the prediction applies.
[[nodiscard]] SettingsPtr with_prediction(const SettingsPtr& real, const Prediction& prediction);
[[nodiscard]] inline bool is_durable(const SettingsPtr& settings) {
  return settings && settings->durable.value_or(false);
}

}  // namespace waggle::presence
