#pragma once

// Deletes the bytes of released values. Each has a row in a queue, ordered by the revision of its
// release, and is deleted once the log no longer reaches back to that revision.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "memory/database/rocksdb_database.h"
#include "protocol/row.h"

namespace waggle::oplog {

class ValueSweeper {
 public:
  explicit ValueSweeper(RocksdbDatabase& database) : database_(database) {}

  // The swarm's queue may have rows from this revision on.
  void note_release(const SwarmId& swarm, Revision revision);
  // True if a value may have been released below that revision.
  [[nodiscard]] bool is_due(const SwarmId& swarm, Revision below) const;
  // Deletes a bounded share of those values, and returns their size. It sees only committed rows,
  // and the batch must be committed before the next step.
  std::uint64_t step(const SwarmId& swarm, Revision below, rocksdb::WriteBatch& batch);

 private:
  RocksdbDatabase& database_;
  std::map<SwarmId, std::string> next_row_;  // no row precedes it; absent for an empty queue
};

}  // namespace waggle::oplog
