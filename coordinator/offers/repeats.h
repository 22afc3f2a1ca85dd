#pragma once

// Compares the reports, and the offers in a vote, with what earlier rounds
// have weighed (last_offers.h).
//
//  - An unchanged report is not weighed again, and keeps its first timestamp. In a vote it goes on
//    counting, until somebody edits the key.
//  - A member with an assigned name may have made its report under another name.
//  - An agent whose report lost has seen the value that won.
//  - Under `vector`, an agent that never reads the key has seen it as of its last report or offer.
//  - An offer that lost a vote only to members without an offer stands until the key is written.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "coordinator/offers/early_decisions.h"
#include "coordinator/offers/last_offers.h"
#include "resolver/round.h"

namespace waggle {

// An answer whose note may have to be stored once its round has committed.
struct TrackedOffer {
  std::size_t index = 0;  // in the question
  Hash128 id;
  std::uint64_t content = 0;
  bool is_vote = false;
  Hlc stamp = {};
  std::optional<coord::LastOffer> repeats = {};  // the note of the round that first weighed it
  bool abstains = false;
};

struct RepeatContext {
  const Key& key;
  const coord::LastOffers& notes;
  Hlc round_time;
  bool is_amendment;
};

// Call it before the offers' bases are resolved. It corrects them by what their agents have seen.
[[nodiscard]] std::vector<TrackedOffer> recognize_repeats(const RepeatContext& context,
                                                          RoundQuestion& question);
// Call it afterwards. An answer that abstains becomes kBehind.
void leave_out_repeats(std::vector<TrackedOffer>& tracked, RoundQuestion& question);

struct Reporter {
  const AgentId& agent;
  std::uint64_t run;
  bool assigned_name;
};
// Notes a report that an early decision did not wait for, as if it had come in time.
void note_late_report(coord::LastOffers& notes, const Reporter& reporter, const Answer& report,
                      const coord::EarlyDecisions::Late& late);

}  // namespace waggle
