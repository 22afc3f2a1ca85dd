#pragma once

// Real-time responses as JSON. A state appears as "value" if it is JSON, and otherwise as "base64".

#include <array>
#include <string_view>

#include "features/realtime/calls.h"
#include "ops/operation.h"

namespace waggle::cli {

// In the order of realtime::Strategy.
inline constexpr std::array<std::string_view, 5> kRealtimeStrategies = {
    "last_write_wins", "merge", "keep_old", "manual", "default"};

// Appends the response to `body`. The reply fails if an update was not applied. With `binary`,
// here or in the response, every state appears as "base64".
[[nodiscard]] Reply realtime_reply(Json body, const realtime::Response& response,
                                   bool binary = false);
[[nodiscard]] Json realtime_event_json(const realtime::Response& change);

}  // namespace waggle::cli
