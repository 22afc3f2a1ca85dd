#pragma once

#include "cli/commands/commands.h"

namespace waggle::cli {

// `waggle token new`, `ls` and `revoke`.
int run_token_command(const CommandLine& line, const Config& config);

}  // namespace waggle::cli
