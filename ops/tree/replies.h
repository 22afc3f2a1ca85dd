#pragma once

// The JSON form of a tree's nodes.

#include "features/tree/calls.h"
#include "ops/operation.h"

namespace waggle::cli {

[[nodiscard]] Json tree_answer_json(const Operation& operation, const Arguments& arguments,
                                    const tree::Answer& answer);

}  // namespace waggle::cli
