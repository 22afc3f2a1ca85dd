#pragma once

// Stores a partial replica. The store has one cursor, so changes are collected here until all
// subscriptions are at the same revision.

#include <set>
#include <vector>

#include "agent/following/replica.h"
#include "protocol/storage/row.h"

namespace waggle {

class ReplicaCheckpoint {
 public:
  void note_change(const Key& key, const Replica& replica);
  // Adds the rows that bring the store up to `state`, if it differs.
  void write(const Replica& replica, const HeldState& state, std::vector<Row>& rows);
  // Empties the store after a rollback. Its cursor would otherwise seem to include the writes that
  // the new history acknowledges before the next checkpoint.
  void discard(std::vector<Row>& rows);
  [[nodiscard]] const Cursor& stored() const { return written_.cursor; }

 private:
  std::set<Key> changed_;
  bool rewrite_ = false;  // replaces `changed_` when that outgrows the replica
  HeldState written_;
};

}  // namespace waggle
