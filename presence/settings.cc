#include "presence/settings.h"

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
  return result == *current ? current : std::make_shared<const Settings>(std::move(result));
}

Millis lifetime_of(const SettingsPtr& settings) {
  if (!settings) return {};
  const Millis ttl{settings->ttl.value_or(Duration()).count()};
  const Millis retention{settings->privacy ? settings->privacy->retention.count() : 0};
  return ttl == Millis{} || retention == Millis{} ? ttl + retention : std::min(ttl, retention);
}

}  // namespace waggle::presence
