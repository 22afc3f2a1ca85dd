#pragma once

// The JSON form of a tree's nodes.

#include <string_view>

#include "features/tree/calls.h"
#include "ops/arguments.h"

namespace waggle::cli {

[[nodiscard]] Json tree_answer_json(std::string_view operation, const Arguments& arguments,
                                    const tree::Answer& answer);

}  // namespace waggle::cli
