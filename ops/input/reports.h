#pragma once

// Reads what a state-request handler has reported, for every front end that passes JSON.

#include <cstddef>
#include <vector>

#include "base/json/json_document.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {

// The item has the arguments of `offer`. If they cannot be read, the offer is marked `invalid`, so
// that it does not spoil the others. `number` is its position in the report, from 1.
[[nodiscard]] OfferCommand parse_report_item(Json item, std::size_t number, const AgentId& agent);
// Fails with kRejected if there are items, but none has a key.
[[nodiscard]] Result<std::vector<OfferCommand>> parse_report(Json::Array items,
                                                             const AgentId& agent);

}  // namespace waggle::cli
