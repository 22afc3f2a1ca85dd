#include "features/presence/settings.h"

#include <algorithm>
#include <utility>

namespace waggle::presence {

SettingsPtr merged(const SettingsPtr& current, const SettingsPtr& changes) {
  if (!current || !changes) return current ? current : changes;
  Settings result = *changes;
  const auto inherit = [&](auto Settings::* member) {
    if (!(result.*member)) result.*member = (*current).*member;
  };
  inherit(&Settings::type);
  inherit(&Settings::status);
  inherit(&Settings::confidence);
  inherit(&Settings::attributes);
  inherit(&Settings::broadcast_radius);
  inherit(&Settings::ttl);
  inherit(&Settings::power_mode);
  inherit(&Settings::durable);
  inherit(&Settings::privacy);
  inherit(&Settings::coalescing);
  inherit(&Settings::max_propagation);
  inherit(&Settings::trail);
  inherit(&Settings::timetable);
  return result == *current ? current : std::make_shared<const Settings>(std::move(result));
}

SettingsPtr with_prediction(const SettingsPtr& real, const Prediction& prediction) {
  return merged(real,
                std::make_shared<const Settings>(Settings{.status = prediction.status,
                                                          .confidence = prediction.confidence,
                                                          .attributes = prediction.attributes}));
}

Millis lifetime_of(const SettingsPtr& settings, const Prediction& prediction) {
  const Millis wanted{prediction.predicted_for.count()};
  const Millis limit = lifetime_of(settings);
  return limit == Millis{} ? wanted : std::min(wanted, limit);
}

Millis lifetime_of(const SettingsPtr& settings) {
  if (!settings) return {};
  const Millis ttl{settings->ttl.value_or(Duration()).count()};
  const Millis retention{settings->privacy ? settings->privacy->retention.count() : 0};
  return ttl == Millis{} || retention == Millis{} ? ttl + retention : std::min(ttl, retention);
}

}  // namespace waggle::presence
