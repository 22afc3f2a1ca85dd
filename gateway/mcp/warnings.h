#pragma once

// Explains a call that succeeded but probably did not do what the model meant.

#include <string>

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

// True if the call claims keys, where the model may have meant files.
[[nodiscard]] bool claims_keys(const ToolCall& call);
[[nodiscard]] Json file_claims_call();
// `file_claims` is the result of file_claims_call(), or null. Empty if there is nothing to say.
[[nodiscard]] std::string warning_for(const ToolCall& call, const Json& result,
                                      const Json& file_claims);

}  // namespace waggle::gateway::mcp
