#pragma once

// Reads what a state-request handler has reported, for every front end that passes JSON.

#include <vector>

#include "base/json/json_document.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {

// Each item has the arguments of `offer`. One that cannot be read becomes an offer that is marked
// `invalid`, so that it does not spoil the others. Fails with kRejected if none can be read.
[[nodiscard]] Result<std::vector<OfferCommand>> parse_report(std::vector<Result<Json>> items,
                                                             const AgentId& agent);

}  // namespace waggle::cli
