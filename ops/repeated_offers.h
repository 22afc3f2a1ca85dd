#pragma once

// Resolution outside a round, where an agent may have made several offers.

#include "resolver/round.h"

namespace waggle {

// Like decide(), for answers that list each agent's offers oldest first. All of them take part, and
// a later one counts as newer if the timestamps are equal. Only the last one has the agent's vote,
// or its total of a counter. Each offer without an agent id counts as another agent. As in a round,
// an instance has no vote if its agent makes an offer.
//
// The roster and the electorate count every id once.
[[nodiscard]] RoundDecision decide_with_repeats(RoundQuestion question);

}  // namespace waggle
