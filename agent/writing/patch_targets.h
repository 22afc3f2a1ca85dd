#pragma once

// Compares the parts of two documents that a patch acts on.

#include <cstdint>
#include <string_view>

#include "crdt/value.h"

namespace waggle::agent_core {

// True if the patch counts positions in an array of `written_for` that `actual` has differently.
// It would then change its meaning. Either value may be null.
[[nodiscard]] bool positions_differ(std::string_view patch, const Value* written_for,
                                    const Value* actual);
// A hash of the parts of the document, which may be null, that the patch replaces. Never 0.
[[nodiscard]] std::uint64_t hash_of_targets(std::string_view patch, const Value* document);

}  // namespace waggle::agent_core
