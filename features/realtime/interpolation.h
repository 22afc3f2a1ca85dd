#pragma once

// Blends two states of an entity.

#include <string>
#include <string_view>

#include <waggle/realtime_types.h>

namespace waggle::realtime {

// Uses the simulation's function, or else blends the numbers of two JSON texts. Returns `from` if
// the function throws or the states are not JSON.
[[nodiscard]] std::string interpolate(const Simulation& simulation, const std::string& from,
                                      const std::string& to, double fraction);

// A Simulation::interpolate for binary states, which may look like JSON numbers.
[[nodiscard]] inline std::string hold_state(std::string_view from, std::string_view, double) {
  return std::string(from);
}

}  // namespace waggle::realtime
