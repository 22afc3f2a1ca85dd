#pragma once

// The attempt that this process is part of, because a task's work has started it.

#include <cstdlib>

#include "protocol/writes/task_attempt.h"

namespace waggle {

inline constexpr const char* kTaskVariable = "WAGGLE_TASK";
inline constexpr const char* kTaskTokenVariable = "WAGGLE_TASK_TOKEN";
inline constexpr const char* kTaskFenceVariable = "WAGGLE_TASK_FENCE";
// Names a file in which `task step` lists the steps that this attempt has passed.
inline constexpr const char* kTaskStepsVariable = "WAGGLE_TASK_STEPS";

[[nodiscard]] inline TaskAttempt inherited_attempt() {
  const char* const text = std::getenv(kTaskFenceVariable);
  return parse_attempt(text != nullptr ? text : "").value_or(TaskAttempt());
}

}  // namespace waggle
