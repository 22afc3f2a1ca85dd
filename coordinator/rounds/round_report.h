#pragma once

// Builds the report that a sync round returns to its caller.

#include "coordinator/rounds/rounds.h"

namespace waggle::coord {

// Moves the settlement's reports to the round, or only counts them once the round's report is full.
// `versions` has the keys that were committed, and `visible` selects those that the caller may see.
void add_key_reports(Round& round, Settlement& settlement, const std::map<Key, Revision>& versions,
                     const SwarmState::Shown& visible);
[[nodiscard]] RoundOutcome worst_outcome(const Round& round);
// Adds the members, and moves as many keys to the report as fit in a frame.
void describe_round(Round& round, SyncReport& report);

}  // namespace waggle::coord
