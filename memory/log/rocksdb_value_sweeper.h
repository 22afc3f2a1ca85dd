#pragma once

// Deletes the bytes of released values. Each has a row in a queue, ordered by the revision of its
// release, and is deleted once the log no longer reaches back to that revision. A value that was
// fetched recently is postponed.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/mutex.h"
#include "memory/database/rocksdb_database.h"
#include "memory/recent_fetches.h"
#include "protocol/row.h"

namespace waggle::oplog {

class ValueSweeper {
 public:
  explicit ValueSweeper(RocksdbDatabase& database) : database_(database) {}

  // The swarm's queue may have rows from this revision on.
  void note_release(const SwarmId& swarm, Revision revision);
  // The values released up to this revision must be erased, even in the middle of a download.
  void note_discarded(const SwarmId& swarm, Revision through);
  // Any thread may call these two.
  void note_fetch(const ValuePlace& chunk);
  void expire_fetches(Instant now);

  // True if a value may have been released below that revision.
  [[nodiscard]] bool is_due(const SwarmId& swarm, Revision below) const;
  // Deletes a bounded share of those values, and returns their size. It sees only committed rows,
  // and the batch must be committed before the next step.
  std::uint64_t step(const SwarmId& swarm, Revision below, rocksdb::WriteBatch& batch);

 private:
  struct Queue {
    std::string next_row;  // only postponed rows precede it; empty if there are no others
    std::map<std::string, ReleaseRow, std::less<>> postponed;  // by row
    Revision discarded_through;
  };

  // Moves the next rows that are due to `postponed`.
  void take_due(const SwarmId& swarm, Queue& queue, Revision below);
  [[nodiscard]] bool was_fetched(const ValuePlace& first_chunk);

  RocksdbDatabase& database_;
  std::map<SwarmId, Queue> queues_;
  Mutex mutex_;
  RecentFetches fetches_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::oplog
