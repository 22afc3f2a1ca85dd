#pragma once

#include <string>
#include <string_view>

#include "gateway/namespace.h"
#include "ops/operation.h"

namespace waggle::gateway::mcp {

// Rewrites a refusal for a model, which has no command line: flags become the names of arguments,
// and commands the names of actions. Quoted text is kept.
[[nodiscard]] std::string advice_for_model(const Operation& operation, std::string_view text);

}  // namespace waggle::gateway::mcp
