#pragma once

// A JSON Patch can name array elements by position. Such a patch keeps its meaning on another value
// only if those arrays are the same there.

#include <string_view>

#include "crdt/value.h"

namespace waggle::agent_core {

// True if the patch counts positions in an array of `written_for` that `actual` has differently.
// Either value may be null.
[[nodiscard]] bool positions_differ(std::string_view patch, const Value* written_for,
                                    const Value* actual);

}  // namespace waggle::agent_core
