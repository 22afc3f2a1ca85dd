#pragma once

#include <optional>

#include "crdt/amount.h"
#include "crdt/op.h"
#include "crdt/value.h"

// Finds what peers without kFeatureTeams cannot decode: fractions in counters, and elements of more
// than limits::kElementBytes.
namespace waggle {

// The total of a counter that has a fraction in any of its parts. An older reader receives such a
// key as a JSON register with this number.
[[nodiscard]] std::optional<Amount> decimal_total(const Value& value);

// True if the value, or the result of the operation, has no form that an older agent can read.
// Takes time proportional to its size.
[[nodiscard]] bool excludes_older_agents(const Value& value);
[[nodiscard]] bool excludes_older_agents(const Op& op);

// True if it is one edit that neither inserts nor removes.
[[nodiscard]] bool is_empty_edit(const EditOp& op);

}  // namespace waggle
