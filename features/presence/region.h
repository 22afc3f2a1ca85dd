#pragma once

// A region is a circle, sphere or box in a space. Claims, rounds and proposals refer to it by name:
//
//   ~region/SPACE/circle:X,Y[,Z],RADIUS     ~region/SPACE/wgs84-circle:LAT,LON,RADIUS
//   ~region/SPACE/box:X,Y[,Z],X,Y[,Z]       ~region/SPACE/wgs84-box:SOUTH,WEST,NORTH,EAST

#include <span>
#include <string_view>
#include <vector>

#include <waggle/presence_types.h>

#include "base/status.h"
#include "protocol/keys/presence_keys.h"

namespace waggle::presence {

// Returns a selector with either `at` and `radius`, or `box`. Without the wgs84- prefix, pairs of
// coordinates get the system `pairs`.
[[nodiscard]] Result<Selector> parse_region(std::string_view name,
                                            System pairs = System::kCartesian2);
// Regions that only touch do not overlap. Regions of one space in different coordinate systems
// cannot be compared, and count as overlapping.
[[nodiscard]] bool regions_overlap(std::string_view a, std::string_view b);
// "~region/SPACE/"
[[nodiscard]] std::string_view region_space_prefix(std::string_view name);

// Finite numbers separated by commas.
[[nodiscard]] Result<std::vector<double>> parse_numbers(std::string_view text);
// Two coordinates get the system `pairs`; three are Cartesian.
[[nodiscard]] Result<Position> position_from(std::span<const double> numbers, System pairs);
[[nodiscard]] Result<Box> box_from(std::span<const double> numbers, System pairs);

}  // namespace waggle::presence
