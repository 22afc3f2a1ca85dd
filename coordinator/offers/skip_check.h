#pragma once

// Verifies that skipping offers does not change a round's result. For tests and the simulator.

#include "coordinator/rounds/rounds.h"

namespace waggle {

// Aborts unless both settlements decide the same. `full` must have skipped no offer.
void check_same_decisions(const Settlement& skipping, const Settlement& full);

}  // namespace waggle
