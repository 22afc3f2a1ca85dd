#pragma once

// Answers a dry run (protocol/writes/dry_run.h) that has passed WriteRules. It resolves the entries
// and asks the commit gate, as for a write, but commits nothing.
//
// The structure of a tree is not checked, because it depends on the sender's earlier dry runs. The
// sender applies features/tree/rules.h to its own copy of the tree.

#include <cstdint>
#include <optional>
#include <string_view>

#include "coordinator/admission/commit_gate.h"
#include "coordinator/presence/presence_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class DryRuns {
 public:
  DryRuns(StepContext& step, const Ledger& ledger, const CommitGate& gate,
          PresenceService& presence)
      : step_(step), ledger_(ledger), gate_(gate), presence_(presence) {}

  // REQUIRES: the mutation is a dry run.
  [[nodiscard]] Outcome answer(const Session& session, const Mutation& mutation);

 private:
  // What the sender's dry runs would have added so far. Each number may be negative.
  struct Tally {
    std::int64_t keys = 0;  // that count against the sender's quota
    std::int64_t entities = 0;
    std::int64_t bytes = 0;  // of the state
  };

  [[nodiscard]] static std::optional<Tally> parse_tally(std::string_view text);
  [[nodiscard]] std::optional<Outcome> check_room(const Key& key, const Tally& tally) const;
  // Both return the refusal, or add the write to the tally.
  [[nodiscard]] std::optional<Outcome> check_keys(const Session& session, const Mutation& mutation,
                                                  Tally& tally) const;
  [[nodiscard]] std::optional<Outcome> check_entity(const Session& session, const Entry& entry,
                                                    Tally& tally);
  // By how many bytes the state grows if the entry stores this value, or a tombstone.
  [[nodiscard]] std::int64_t growth(const Session& session, const Entry& entry,
                                    const std::optional<Value>& value) const;

  StepContext& step_;
  const Ledger& ledger_;
  const CommitGate& gate_;
  PresenceService& presence_;
};

}  // namespace waggle::coord
