#pragma once

// Notes the reports against which the next ones are compared, and the offers that keep standing
// after a vote. coordinator/offers/repeats.h reads the notes.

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
void note_answers(const NoteContext& context);

}  // namespace waggle::coord
