#pragma once

// Applies an operation of a counter, set, list or map to a register that holds JSON, as a patch
// would: `incr` adds to a number, `add`, `remove` and `append` change an array, and a field is a
// member of an object. The result is a register again.

#include <optional>

#include "crdt/op.h"
#include "crdt/rules/verdict.h"

namespace waggle {

// Returns nothing if the operation does not fit the document. Only an edit that `appends` can fit,
// since others need a history.
[[nodiscard]] std::optional<Verdict> merge_into_document(const Op& op, const Register& held,
                                                         bool appends);

}  // namespace waggle
