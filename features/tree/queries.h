#pragma once

// Listings and similarity searches.

#include "features/tree/calls.h"
#include "features/tree/index.h"

namespace waggle::tree {

// REQUIRES: the call is a read that check_call() accepts.
[[nodiscard]] Result<Answer> run_query(const Index& index, const Call& call);

}  // namespace waggle::tree
