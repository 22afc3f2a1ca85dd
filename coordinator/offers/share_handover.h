#pragma once

// A process that joins as the first free instance of its agent can return under another name. Its
// first total for a counter must then replace its former share, as it would under the same name. A
// name that the user chose neither gives nor takes a share.

#include <string>

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/members.h"

namespace waggle {

struct ShareHandover {
  RecordPtr renamed;     // the current record with its shares renamed; null if none is
  std::string text;      // for the report, if the two processes overlapped
  bool refused = false;  // there is no room to note the new shares
};

// Notes each share that an assigned name begins in `joined`, and looks in the current record for a
// noted share that the newcomer continues. The share's process must have been silent since the
// newcomer connected. In a rolling restart it leaves later; the newcomer must then have connected
// after the share began, and offer at least as much.
[[nodiscard]] ShareHandover hand_over_shares(coord::Members& members, const Round& round,
                                             const Key& key, const RoundQuestion& question,
                                             const MergeState& joined);

}  // namespace waggle
