#pragma once

// Reconstructs from the operation log what an agent did and how a task was worked on.

#include "ops/executor/client_executor.h"
#include "ops/operation.h"

namespace waggle::cli {

// Lists an agent's operations, newest first and in whole commits. One call searches a bounded range
// of revisions, so a page can be short or empty.
[[nodiscard]] Result<Reply> call_agent_history(ClientExecutor& executor, const Request& request);

// Lists the attempts that a task's record and claim name, oldest first. An attempt has no start
// time if the log no longer has its claim.
[[nodiscard]] Result<Reply> call_task_attempts(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
