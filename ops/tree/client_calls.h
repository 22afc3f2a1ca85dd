#pragma once

// Runs tree operations without a replica, by fetching the records that each one needs.

#include "ops/executor/client_executor.h"

namespace waggle {
class Agent;
}  // namespace waggle

namespace waggle::cli {

// Sets Request::received_at and Request::own_commits of a TreeCommand.
void set_received_node(const Agent& agent, Request& request);
// REQUIRES: the request's command is a TreeCommand.
Result<Reply> call_tree(ClientExecutor& executor, const Request& request);
Result<Reply> call_tree_list(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
