#pragma once

// Text output of `waggle tree`.

#include "cli/commands/operation_command.h"

namespace waggle::cli {

int print_tree_command(const Invocation& call);

}  // namespace waggle::cli
