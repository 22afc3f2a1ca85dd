#pragma once

// The options that put an agent in interval mode.

#include <optional>
#include <vector>

#include "ops/input/arguments.h"
#include "ops/input/parameter.h"
#include "protocol/sessions/interval.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> interval_parameters();
// Any of the parameters turns the mode on. Fails with kRejected.
[[nodiscard]] Result<std::optional<IntervalOptions>> interval_from(const Arguments& arguments);

}  // namespace waggle::cli
