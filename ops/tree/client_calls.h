#pragma once

// Runs tree operations without a replica, by fetching the records that each one needs.

#include "ops/client_executor.h"

namespace waggle::cli {

// REQUIRES: the request's command is a TreeCommand.
Result<Reply> call_tree(ClientExecutor& executor, const Request& request);
Result<Reply> call_tree_list(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
