#pragma once

// Reads coordinates and attributes from validated arguments.

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include <waggle/presence_types.h>

#include "ops/input/arguments.h"
#include "ops/operation.h"

namespace waggle::cli {

// Validates a nested object in the same way as the arguments of an operation.
[[nodiscard]] Result<Arguments> nested_arguments(const Operation& schema, const Json& object);

// "since" or "until" in Unix milliseconds; 0 if it is not given.
[[nodiscard]] std::int64_t period_bound_from(const Arguments& arguments, std::string_view name);

[[nodiscard]] std::optional<double> number_from(const Arguments& arguments, std::string_view name);
[[nodiscard]] std::vector<double> numbers_from(const Arguments& arguments, std::string_view name);
[[nodiscard]] presence::Duration duration_from(const Arguments& arguments, std::string_view name);
[[nodiscard]] presence::Attributes attributes_from(const Arguments& arguments);
// From "at", "position", or "lat" and "lon". Empty if there is none of them.
[[nodiscard]] Result<presence::Position> location_from(const Arguments& arguments);
// The system of coordinate pairs: WGS84 with "wgs84" or "geojson", otherwise that of the space.
[[nodiscard]] presence::System pair_system(const Arguments& arguments);

}  // namespace waggle::cli
