#pragma once

// The MCP tools. Definitions take up a model's context, so each tool groups several rows of the
// operation table, and its "action" argument selects one.

#include <string_view>
#include <vector>

#include "gateway/namespace.h"
#include "ops/operation.h"

namespace waggle::gateway::mcp {

struct Tool {
  std::string_view name;
  std::string_view description;
  std::vector<const Operation*> actions;
  // Takes its arguments in one object and gives their schema only on request.
  bool is_generic = false;
};

[[nodiscard]] std::vector<Tool> make_tools(bool read_only);
// An entry of the tools/list result.
[[nodiscard]] Json tool_definition(const Tool& tool);
// The gateway runs this operation itself; it is not in the table.
[[nodiscard]] const Operation& result_read_operation();
// The parameters of a generic tool, besides "action".
[[nodiscard]] std::vector<Parameter> generic_parameters();
// Paging and polling parameters that the gateway handles itself.
[[nodiscard]] std::vector<Parameter> gateway_parameters(const Operation& operation);

}  // namespace waggle::gateway::mcp
