#pragma once

// Blends two states of an entity.

#include <string>

#include <waggle/realtime_types.h>

namespace waggle::realtime {

// Uses the simulation's function, or else blends the numbers of two JSON texts. Returns `from` if
// the function throws or the states are not JSON.
[[nodiscard]] std::string interpolate(const Simulation& simulation, const std::string& from,
                                      const std::string& to, double fraction);

}  // namespace waggle::realtime
