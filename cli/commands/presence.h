#pragma once

// The presence commands that need more than the default handling of an operation.

#include "cli/commands/operation_command.h"

namespace waggle::cli {

int print_entities(const Invocation& call, const Arguments& reply);
int print_trail(const Invocation& call, const Arguments& reply);

}  // namespace waggle::cli
