#pragma once

// The "revert" operation: undoes one agent's writes with new commits.

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// Each key gets the value it had before the agent's first write, on the condition that nobody else
// has written it since. The reply lists "reverted" and "skipped" keys; any of the latter make it a
// conflict.
[[nodiscard]] Result<Reply> call_revert(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
