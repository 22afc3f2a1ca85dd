#pragma once

#include <string>

#include "protocol/writes/task_attempt.h"

namespace waggle {

// The attempt that this thread's writes to that swarm are part of: that of the innermost TaskScope
// for a swarm of that name, or else `outside`.
[[nodiscard]] TaskAttempt current_attempt(const std::string& swarm, const TaskAttempt& outside);

}  // namespace waggle
