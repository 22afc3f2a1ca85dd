#pragma once

// Works out what the author of each offer knew of its key, before the offers are weighed.

#include <vector>

#include "coordinator/offers/answer_list.h"
#include "coordinator/state/history.h"
#include "protocol/row.h"
#include "resolver/round.h"

namespace waggle {

// Rewrites the offers of the question, whose answers correspond to `words`. The reports of
// handlers have the timestamp `round_time`.
//
//  - `based_on` becomes the version that the author knew, counting its own writes and offers.
//  - An offer that knew the current version gets a later timestamp than that version has.
//  - `earlier_offer` is set if a merge starts from the author's previous offer or patches.
//  - Reports are stamped by when they last changed, and an outdated one becomes kBehind.
//  - `may_predate_deletion` is set by the deletions that `swarm` has forgotten.
void resolve_offer_bases(const Key& key, const std::vector<Word>& words, Hlc round_time,
                         const History& history, const SwarmRow& swarm, RoundQuestion& question);

}  // namespace waggle
