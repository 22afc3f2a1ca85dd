#pragma once

// Builds the report that a sync round returns to its caller.

#include "coordinator/rounds/rounds.h"

namespace waggle::coord {

// Moves the settlement's reports to the round. `versions` has the keys that were committed.
void add_key_reports(Round& round, Settlement& settlement, const std::map<Key, Revision>& versions);
[[nodiscard]] RoundOutcome worst_outcome(const Round& round);
// Adds the members and as many keys as fit in a frame.
void describe_round(const Round& round, SyncReport& report);

}  // namespace waggle::coord
