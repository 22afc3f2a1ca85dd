#pragma once

// Writes what a sync round decided to one swarm: values, receipts and parked conflicts.

#include <map>

#include "coordinator/admission/commit_gate.h"
#include "coordinator/rounds/rounds.h"
#include "coordinator/services/conflict_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

class RoundCommitter {
 public:
  RoundCommitter(StepContext& step, Ledger& ledger, const CommitGate& gate,
                 ConflictService& conflicts)
      : step_(step), ledger_(ledger), gate_(gate), conflicts_(conflicts) {}

  // Passes the decided values through the commit gate, and withholds those that it refuses. A round
  // has no fencing token, so claimed keys stay undecided and keep their offers.
  [[nodiscard]] Permit admit(Settlement& settlement) const;
  // Why the gate would refuse the value, unless it is only for a claim.
  [[nodiscard]] std::optional<ValueRefusal> check_value(const Key& key, const Value& value) const;
  // Makes one commit, or several if a frame cannot hold it. Returns each key's new version.
  [[nodiscard]] std::map<Key, Revision> commit(RoundId id, Settlement& settlement, Permit permit);
  // Returns false if no offer was added, because all were parked already or the inbox is full.
  // Fills Settlement::Named::without_room.
  [[nodiscard]] bool park_offers(RoundId round, Settlement& settlement,
                                 const Settlement::Weighed& weighed, const Record* current);
  // Lists every input of the decision. Agents without an offer add to the current value's weight.
  [[nodiscard]] Receipt receipt_of(RoundId round, const Settlement::Weighed& weighed,
                                   const Record* current) const;
  // Stores the merge state and any receipt of a decision that kept the current value.
  void record_unchanged(RoundId round, const Settlement::Weighed& weighed, const Record& current);
  // Keeps the offers that a merge policy has used, as the ancestors of their authors' next ones.
  // Call it after the decision is committed.
  void remember_offers(const Settlement& settlement, const Settlement::Weighed& weighed);

 private:
  // As for a put, an offer that builds on its agent's parked one replaces that side.
  [[nodiscard]] bool replace_side(const Key& key, const RoundInput& input,
                                  const std::optional<Register>& ancestor, ConflictSide side);
  // Whether the agent may have made a patch after its offer that has already left the history.
  [[nodiscard]] bool may_miss_patch(const Settlement::Weighed& weighed, const RoundInput& input,
                                    const Record* previous) const;
  // The value that an offer was derived from; null if it is no longer kept.
  [[nodiscard]] RecordPtr ancestor_of(const Key& key, const Record* current,
                                      const RoundInput& input) const;

  StepContext& step_;
  Ledger& ledger_;
  const CommitGate& gate_;
  ConflictService& conflicts_;
};

}  // namespace waggle::coord
