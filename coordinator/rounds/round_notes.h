#pragma once

// Notes the reports and offers against which the next ones are compared.
// coordinator/offers/repeats.h reads the notes.

#include "coordinator/rounds/rounds.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

struct NoteContext {
  StepContext& step;
  Ledger& ledger;
  LastOffers& notes;
  const Round& round;
  const Settlement& settlement;
  bool is_amendment;
};

// Call it after the settlement is committed.
void note_last_offers(const NoteContext& context);

}  // namespace waggle::coord
