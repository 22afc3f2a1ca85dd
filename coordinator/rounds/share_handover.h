#pragma once

// A process that joins as the first free instance of its agent can return under another name. Its
// first total for a counter must then replace its former share, as it would under the same name. A
// name that the user chose neither gives nor takes a share.

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/members.h"

namespace waggle {

// Notes each share that an assigned name begins in `joined`, and looks in the current record for a
// noted share whose process has been silent since the newcomer connected. Returns that record with
// those shares renamed, or null if there are none.
[[nodiscard]] RecordPtr hand_over_shares(coord::Members& members, const Round& round,
                                         const Key& key, const RoundQuestion& question,
                                         const MergeState& joined);

}  // namespace waggle
