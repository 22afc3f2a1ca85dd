#pragma once

// The declarations that a row can give as Operation::touches. Except for command(), the row's
// effect says whether the call changes what it touches.

#include "ops/operation.h"
#include "ops/ordering/footprint.h"

namespace waggle::cli::touches {

// What the row's Command touches, which is the same for a call of the C++ library. A call without
// one touches its named_keys().
[[nodiscard]] Footprint command(const Request& request);
// The arguments "key", "prefix" or "glob", with those of "depends_on"; everything without one.
[[nodiscard]] Footprint named_keys(const Request& request);
// The keys in the argument "records".
[[nodiscard]] Footprint records(const Request& request);
[[nodiscard]] Footprint claims(const Request& request);
[[nodiscard]] Footprint tasks(const Request& request);
[[nodiscard]] Footprint proposals(const Request& request);
[[nodiscard]] Footprint trees(const Request& request);
[[nodiscard]] Footprint everything(const Request& request);
// For a report on the swarm as a whole. It includes the earlier calls, and delays no later one.
[[nodiscard]] Footprint summary(const Request& request);
[[nodiscard]] Footprint nothing(const Request& request);

}  // namespace waggle::cli::touches
