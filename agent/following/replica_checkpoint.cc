#include "agent/following/replica_checkpoint.h"

#include <utility>

namespace waggle {

void ReplicaCheckpoint::note_change(const Key& key, const Replica& replica) {
  if (rewrite_) return;
  changed_.insert(key);
  rewrite_ = changed_.size() > 2 * replica.keys();
  if (rewrite_) changed_.clear();
}

void ReplicaCheckpoint::write(const Replica& replica, const HeldState& state,
                              std::vector<Row>& rows) {
  if (std::exchange(written_, state) == state && changed_.empty() && !rewrite_) return;
  rows.emplace_back(ReplicaCursorRow{state.cursor, rewrite_, state.view, state.scope, state.level});
  if (std::exchange(rewrite_, false)) {
    for (const auto& [key, held] : replica.records())
      rows.emplace_back(ReplicaRow{key, held.record()});
  }
  for (const Key& key : std::exchange(changed_, {}))
    rows.emplace_back(ReplicaRow{key, replica.find(key)});
}

void ReplicaCheckpoint::discard(std::vector<Row>& rows) {
  rows.emplace_back(ReplicaCursorRow{.cursor = {}, .wiped = true});
  written_ = {};
  changed_.clear();
  rewrite_ = true;
}

}  // namespace waggle
