#pragma once

// After a restart or a takeover, the members of a swarm reconnect one by one. A round or a proposal
// that began then would take the first few for all of them, and a minority could decide. So the
// coordinator asks for such requests to be repeated once the members have had time to return.

#include "coordinator/admission/rate_limiter.h"

namespace waggle::coord {

// Returns false after refusing the message. Otherwise it may lower `admitted.writes`.
[[nodiscard]] bool admit_while_rejoining(StepContext& step, const Session& session,
                                         const Message& message, Admitted& admitted);

}  // namespace waggle::coord
