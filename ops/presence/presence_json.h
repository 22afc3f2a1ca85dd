#pragma once

// The JSON form of presence responses and events.

#include <array>
#include <string_view>

#include "features/presence/calls.h"
#include "ops/input/arguments.h"

namespace waggle::cli {

// In the order of presence::PowerMode.
inline constexpr std::array<std::string_view, 4> kPowerModes{"high_accuracy", "balanced",
                                                             "low_power", "adaptive"};

using PresenceReplyFn = Result<Json>(const Arguments&, const presence::Response&);
// The first fails if GeoJSON was requested for Cartesian positions.
PresenceReplyFn presence_near_json, presence_trail_json, presence_set_json, presence_remove_json,
    presence_watch_json;
[[nodiscard]] Json presence_event_json(const presence::WatchEvent& event);

}  // namespace waggle::cli
