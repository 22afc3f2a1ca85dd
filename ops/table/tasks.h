#pragma once

// What the rows of tasks share with those of their trees.

#include <vector>

#include "ops/operation.h"

namespace waggle::cli {

// The options of a new task, whether it is added or spawned.
[[nodiscard]] std::vector<Parameter> new_task_parameters();
[[nodiscard]] Status build_task_add(Request& request);
[[nodiscard]] Status check_task_argument(Request& request);
[[nodiscard]] Status set_task_write(Request& request, Op op);
// Fails with kNotFound instead of a refusal if there is no such task.
[[nodiscard]] Result<Reply> write_existing_task(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
