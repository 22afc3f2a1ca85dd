#pragma once

// Turns a sync request into a round that waits to be asked.

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

// Sets the keys, priority and deadline. The caller's fields are left empty.
[[nodiscard]] Round plan_round(const StepContext& step, const SwarmId& swarm,
                               const SyncRequest& request);
// Fails with kRejected if the request names no key, or one that cannot be synchronized.
[[nodiscard]] Status check_round_keys(const StepContext& step, const SyncRequest& request);

}  // namespace waggle::coord
