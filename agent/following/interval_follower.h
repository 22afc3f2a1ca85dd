#pragma once

// Interval mode: a full or partial replica that sends and fetches in batches, as its
// IntervalSchedule decides.

#include <memory>

#include "agent/following/follower.h"

namespace waggle::agent_core {

[[nodiscard]] std::unique_ptr<Follower> make_interval_follower(const Follower::Parts& parts,
                                                               const HeldState& stored);

}  // namespace waggle::agent_core
