#pragma once

// Rewrites the arguments that models and loosely typed clients send into the declared types. Input
// is changed only where it has a single possible meaning; the rest is left for validation.

#include "base/json/json_document.h"
#include "ops/operation.h"

namespace waggle::cli {

// Drops a null that stands for an unused option, and converts 2.0, "3", "true" and JSON in a
// string. `arguments` must be an object.
[[nodiscard]] Json normalize_arguments(const Operation& operation, Json arguments);

}  // namespace waggle::cli
