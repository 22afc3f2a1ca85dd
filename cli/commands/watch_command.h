#pragma once

// Runs `presence watch` and `realtime watch`: starts an observer and prints its events.

#include "cli/commands/operation_command.h"

namespace waggle::cli {

[[nodiscard]] int run_watch_command(const CommandLine& line, const Config& config);

}  // namespace waggle::cli
