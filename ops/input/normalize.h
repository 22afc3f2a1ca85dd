#pragma once

// Rewrites the arguments that models and loosely typed clients send into the declared types. Input
// is changed only where it has a single possible meaning; the rest is left for validation.

#include <string_view>

#include "base/json/json_document.h"
#include "ops/operation.h"

namespace waggle::cli {

// True if the option limits what a write does, so that leaving it out makes the write do more. A
// null there is more likely a failed lookup than a choice, and is refused.
[[nodiscard]] bool is_condition(const Operation& operation, std::string_view name);

// Drops a null that stands for an unused option, and converts 2.0, "3", "true" and JSON in a
// string. `arguments` must be an object.
[[nodiscard]] Json normalize_arguments(const Operation& operation, Json arguments);

}  // namespace waggle::cli
