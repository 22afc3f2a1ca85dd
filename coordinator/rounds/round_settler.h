#pragma once

// Commits what a round has decided, in slices that give way to other writers, and amends it for
// late answers.

#include "coordinator/offers/joined_offers.h"
#include "coordinator/rounds/round_reporter.h"
#include "coordinator/rounds/rounds.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundSettler {
 public:
  RoundSettler(StepContext& step, SwarmMap& swarms, Rounds& rounds, RoundReporter& reporter)
      : step_(step), swarms_(swarms), rounds_(rounds), reporter_(reporter) {}

  void finish_group() { group_has_writes_ = false; }
  void sweep() { joined_.sweep(step_.sessions()); }
  void forget_joined_offers() { joined_.clear(); }
  // Large rounds give way to recent writers.
  void note_write();
  // Decides again with a late answer, and commits the keys whose result changes.
  void amend_round(DecidedRound& decided);
  // Returns true if the round settles nothing in this group.
  [[nodiscard]] bool gives_way(Round& round) const;
  void keep_joined_offers(Round& round);
  // Returns false if keys are left for a later group.
  [[nodiscard]] bool settle_slice(Round& round);
  void keep_for_late_answers(Round& round);

 private:
  [[nodiscard]] bool has_small_slices(const Round& round) const;
  [[nodiscard]] Slice next_slice(const Round& round) const;
  // Sets Round::joined, and stores it for the next round over the same keys.
  void find_joined_offers(Round& round);
  // Returns null if the log lacks it, or if the round must wait for it.
  [[nodiscard]] RecordPtr load_ancestor(Swarm& swarm, Round& round, const Key& key,
                                        const Author& author) const;
  // Decides the round's next keys, and passes their values through the commit gate. Discard the
  // result if the round is then blocked.
  [[nodiscard]] Settlement decide_slice(Swarm& swarm, Round& round, Permit& permit);
  void note_early_decision(Swarm& swarm, const Round& round, const Settlement& settlement);

  StepContext& step_;
  SwarmMap& swarms_;
  Rounds& rounds_;
  RoundReporter& reporter_;
  JoinedOffersCache joined_;
  Instant busy_until_;
  bool group_has_writes_ = false;
};

}  // namespace waggle::coord
