#pragma once

// `waggle task run`: claims tasks, runs a command for each and reports the outcome.

#include "cli/args/options.h"
#include "cli/config/config.h"
#include "protocol/messages/claims.h"

namespace waggle::cli {

// `request` selects the tasks. Returns the program's exit code.
int run_task_worker(const CommandLine& line, const Config& config, ClaimRequest request);

}  // namespace waggle::cli
