#pragma once

// Translates a tool's arguments to an operation, and the operation's result to one page.

#include "gateway/mcp/tools.h"

namespace waggle::cli::mcp {

struct ToolCall {
  const Operation* operation = nullptr;
  Arguments arguments{};
  Arguments paging{};     // values of gateway_parameters()
  bool describe = false;  // return the operation's schema instead of running it
};

// Validates the arguments and shortens waits so that the client does not time out first.
[[nodiscard]] Result<ToolCall> make_tool_call(const Tool& tool, Arguments arguments,
                                              const AgentId& agent);
[[nodiscard]] Json describe_operation(const Operation& operation);
// Cuts a successful result down to the requested page.
[[nodiscard]] Json page_of(const ToolCall& call, const Json& result);

}  // namespace waggle::cli::mcp
