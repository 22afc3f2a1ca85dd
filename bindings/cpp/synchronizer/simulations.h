#pragma once

// Prepares an application's real-time callbacks for a core.

#include <string_view>

#include "features/realtime/checks.h"
#include "features/realtime/step.h"

namespace waggle {

// Makes blocking API calls fail inside the callbacks, where they would deadlock.
[[nodiscard]] realtime::SimulationPtr guard_callbacks(realtime::Simulation simulation);
// Also checks that a coordinator can run the simulation.
[[nodiscard]] Result<realtime::SimulationPtr> to_authority(std::string_view category,
                                                           const realtime::Simulation& simulation);

}  // namespace waggle
