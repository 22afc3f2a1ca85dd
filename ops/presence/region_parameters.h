#pragma once

// The parameters that describe a region, for claims, rounds and proposals.

#include <string>
#include <vector>

#include "ops/arguments.h"
#include "ops/parameter.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> with_region_parameters(std::vector<Parameter> own);
// The region's name; empty if none of its parameters was given.
[[nodiscard]] Result<std::string> region_from(const Arguments& arguments);

}  // namespace waggle::cli
