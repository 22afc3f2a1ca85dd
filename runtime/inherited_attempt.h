#pragma once

// The attempt that this process is part of, because `waggle task run` has started it.

#include <string>
#include <string_view>

#include "protocol/task_attempt.h"

namespace waggle {

inline constexpr const char* kTaskVariable = "WAGGLE_TASK";
inline constexpr const char* kTaskTokenVariable = "WAGGLE_TASK_TOKEN";
inline constexpr const char* kTaskSwarmVariable = "WAGGLE_TASK_SWARM";
// Names a file in which `task step` lists the steps that this attempt has passed.
inline constexpr const char* kTaskStepsVariable = "WAGGLE_TASK_STEPS";

// The same text for all spellings of the addresses, such as localhost:4600 and
// tcp://127.0.0.1:4600.
[[nodiscard]] std::string canonical_coordinator(std::string_view addresses);

// None for another swarm or coordinator than the task's, or if WAGGLE_FENCE_TOKEN has been cleared.
// An empty `coordinator` stands for the task's.
[[nodiscard]] TaskAttempt inherited_attempt(std::string_view swarm, std::string_view coordinator);

}  // namespace waggle
