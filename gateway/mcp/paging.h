#pragma once

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

// If "since" is a cursor within a snapshot or a commit, makes the call fetch the rest of it.
[[nodiscard]] Status resume_changes(ToolCall& call);
// Cuts a successful result down to the requested page, or further so that it fits.
[[nodiscard]] Json page_of(const ToolCall& call, Json result);

}  // namespace waggle::gateway::mcp
