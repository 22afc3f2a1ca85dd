#pragma once

// Runs the inputs that the coordinator passes to this agent while it is the authority.

#include "features/realtime/packets.h"

namespace waggle::realtime {

using JobResults = std::map<std::uint64_t, StepResult>;

// Runs the jobs of the latest frame in order. A job stays in the frames until its result has been
// applied, so `earlier` results are reused, and new jobs need not wait for a round trip.
[[nodiscard]] JobResults run_jobs(const Simulation& simulation, const Timeline& history,
                                  const Frame& frame, JobResults earlier);

}  // namespace waggle::realtime
