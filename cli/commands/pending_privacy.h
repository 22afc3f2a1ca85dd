#pragma once

// A command with privacy settings may never reach the coordinator, and the entity's next update
// comes from another process. So the command leaves a file for each entity until it has succeeded,
// and an update without privacy settings is refused while that file exists.

#include "cli/config/config.h"
#include "ops/operation.h"

namespace waggle::cli {

// Call it before the request is sent. Fails with kRejected for an update that has to be refused.
[[nodiscard]] Status begin_presence_call(const Request& request, const Config& config);
// Call it once the request has succeeded.
void end_presence_call(const Request& request, const Config& config);

}  // namespace waggle::cli
