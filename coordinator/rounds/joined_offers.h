#pragma once

// Remembers which offers a key's value already includes, so that later rounds can skip them while
// neither the offer nor the key has changed. Skipping must never change a round's result.

#include "coordinator/rounds/rounds.h"

namespace waggle::coord {

// Call for each key of a committed slice. `merged` is the key's record if it now includes all of
// its offers, and null otherwise.
void note_joined_offers(const Round& round, const Settlement::Named& named, const RecordPtr& merged,
                        const Policy& policy);

// A refusal or a claim can affect every offer for a key. Returns true if some of those were
// skipped; they are not skipped when the slice is settled again.
[[nodiscard]] bool reopen_skipped_offers(const Settlement& settlement);

}  // namespace waggle::coord
