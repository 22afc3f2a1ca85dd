#pragma once

// The operations of `waggle agent run` about tasks.

#include <string_view>
#include <vector>

#include "ops/agent_ops.h"
#include "ops/agent_writes.h"
#include "ops/json.h"
#include "protocol/event.h"

namespace waggle::cli {

[[nodiscard]] const std::vector<OpForm>& task_forms();
[[nodiscard]] bool is_task(std::string_view op);
// Into `op.ask` and `op.task_id`. REQUIRES: is_task(op.op), and check_fields() was fine.
[[nodiscard]] Status parse_task(const Json& object, AgentOp& op);

}  // namespace waggle::cli
