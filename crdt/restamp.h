#pragma once

// Gives an old or foreign value new CRDT metadata, so that it can be committed again.

#include "base/hlc.h"
#include "base/status.h"
#include "crdt/value.h"

namespace waggle {

// Returns the same visible content as if `dot` had written all of it. An edit of a text or list by
// an author who has not seen `dot` will be refused, because its positions mean nothing there.
[[nodiscard]] Result<Value> restamp(const Value& value, const Dot& dot, Hlc hlc);

}  // namespace waggle
