#pragma once

#include "cli/commands/commands.h"

namespace waggle::cli {

// `waggle health`. Prints a report even if the coordinator cannot be reached.
int run_health(const CommandLine& line, const Config& config, const Request& request);

}  // namespace waggle::cli
