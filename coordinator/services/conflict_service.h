#pragma once

// Parks the conflicts that a policy leaves to a person, and settles or expires them.

#include <utility>

#include "coordinator/admission/commit_gate.h"
#include "coordinator/services/conflict_inbox.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

// The committed side of a conflict; empty if `current` is null.
[[nodiscard]] ConflictSide side_of(const Record* current);

class ConflictService final : public SwarmService {
 public:
  ConflictService(StepContext& step, Ledger& ledger, const CommitGate& gate)
      : step_(step), ledger_(ledger), gate_(gate), inbox_(ledger.id()) {}

  void load(ParkedConflict conflict) { inbox_.restore(std::move(conflict)); }
  [[nodiscard]] const ConflictInbox& inbox() const { return inbox_; }

  // Opens a conflict, or adds sides to the one that the key has. The inbox must have room.
  const ParkedConflict& park(ParkedConflict conflict);
  [[nodiscard]] bool replace_side(const ParkedConflict& update,
                                  const ConflictInbox::IsEarlier& is_earlier) {
    return inbox_.replace_side(update, is_earlier, step_.rows()) != nullptr;
  }
  [[nodiscard]] Outcome park_write(const Entry& entry, const Author& author, ConflictKind kind,
                                   const Record& current, const Record* ancestor, bool is_partial);
  // Adds a successful write to the side that its author has parked, so that taking that side does
  // not undo it. `before` is the key's record before the write.
  void add_to_own_side(const Entry& entry, const Author& author, const Record* before);
  [[nodiscard]] Outcome settle(const Entry& entry, const SettleOp& settle, const Author& author,
                               const Attempt& attempt);
  void answer(const ConflictsQuery& query, const SwarmState::Shown& visible,
              QueryResult& result) const;

  // Drops the key's conflict. Only a purge that is repeated after a restore can find one.
  void on_purged(const Key& key);
  void sweep() override;
  void on_clear() override;

 private:
  // Call it before a conflict loses any side; see Ledger::note_dropped().
  void drop_values(const ParkedConflict* conflict);

  StepContext& step_;
  Ledger& ledger_;
  const CommitGate& gate_;
  ConflictInbox inbox_;
};

}  // namespace waggle::coord
