#pragma once

// The JSON form of presence responses and events.

#include <array>
#include <string_view>

#include "features/presence/calls.h"
#include "ops/arguments.h"

namespace waggle::cli {

// In the order of presence::PowerMode.
inline constexpr std::array<std::string_view, 4> kPowerModes{"high_accuracy", "balanced",
                                                             "low_power", "adaptive"};

// Fails if GeoJSON was requested for Cartesian positions.
[[nodiscard]] Result<Json> presence_response_json(std::string_view operation,
                                                  const Arguments& arguments,
                                                  const presence::Response& response);
[[nodiscard]] Json presence_event_json(const presence::WatchEvent& event);

}  // namespace waggle::cli
