#pragma once

#include "cli/args/options.h"
#include "cli/config/config.h"

namespace waggle::cli {

// Runs `waggle mcp` and returns its exit code.
int mcp_serve(const CommandLine& line, const Config& config);

}  // namespace waggle::cli
