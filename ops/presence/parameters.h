#pragma once

// The groups of parameters that presence operations share, each with the function that reads it.

#include <string>
#include <vector>

#include "features/presence/calls.h"
#include "ops/arguments.h"
#include "ops/parameter.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> entity_parameters();
[[nodiscard]] Result<presence::SetCall> set_call_from(const Arguments& arguments);

// `more` is appended.
[[nodiscard]] std::vector<Parameter> selector_parameters(const std::vector<Parameter>& more);
[[nodiscard]] Result<presence::Selector> selector_from(const Arguments& arguments);

[[nodiscard]] Parameter space_parameter();

}  // namespace waggle::cli
