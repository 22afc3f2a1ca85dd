#pragma once

// A process can return as another instance of its agent. Its first total for a counter must then
// replace the share that it had under its former name, as it would under the same name.

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/sessions.h"

namespace waggle {

// For each share that is new in `joined`, looks in `current` for that of a departed instance of the
// same agent, which has been silent since the new one connected. Returns `current` with those
// shares renamed, or null if there are none.
[[nodiscard]] RecordPtr hand_over_shares(Sessions& sessions, const Round& round,
                                         const Record& current, const MergeState& joined);

}  // namespace waggle
