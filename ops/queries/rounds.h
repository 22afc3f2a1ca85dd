// Runs a sync round for a client that is not an agent.
#pragma once

#include "protocol/calls/rounds.h"
#include "protocol/event.h"
#include "runtime/request_client.h"

namespace waggle::cli {

// Waits for the round's duration, plus the time needed to commit it.
[[nodiscard]] Result<SyncReport> run_round(RequestClient& client, const SyncCommand& sync);

}  // namespace waggle::cli
