#pragma once

// `agent run --on-state-request CMD`: answers each sync round by running a shell command.

#include <string>

#include "base/ids.h"
#include "ops/child.h"
#include "runtime/agent/state_responder.h"

namespace waggle::cli {

// The command reads the request as one JSON line and prints its offers as JSON lines. It is killed,
// with its children, when the round times out.
[[nodiscard]] StateHandler state_command_handler(const AgentId& agent, std::string command,
                                                 Environment environment);

}  // namespace waggle::cli
