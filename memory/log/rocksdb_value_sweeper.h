#pragma once

// Deletes the bytes of released values. Each has a row in a queue, ordered by the revision of its
// release, and is deleted once the log no longer reaches back to that revision, or earlier if the
// queues exceed their limit. A value that was fetched recently is postponed.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "memory/database/rocksdb_database.h"
#include "memory/recent_fetches.h"
#include "protocol/storage/row.h"

namespace waggle::oplog {

class ValueSweeper {
 public:
  explicit ValueSweeper(RocksdbDatabase& database) : database_(database) {}

  // Reads the size of the swarm's queue.
  void open(const SwarmId& swarm);
  // The swarm's queue may have rows from this revision on, and has grown by that much.
  void note_release(const SwarmId& swarm, Revision revision, std::uint64_t bytes = 0);
  // The next step drops the rows of the values that the purge has deleted.
  void note_purge(const SwarmId& swarm, const Key& key) { queues_[swarm].purged.insert(key); }
  // The values released up to this revision must be erased, even in the middle of a download.
  void note_discarded(const SwarmId& swarm, Revision through);
  // Any thread may call these two.
  void note_fetch(const ValuePlace& chunk);
  void expire_fetches(Instant now);

  // Beyond `bytes`, the largest queue loses its oldest values.
  void set_limit(std::uint64_t bytes, bool may_postpone) {
    limit_ = bytes;
    may_postpone_ = may_postpone;
  }
  [[nodiscard]] bool is_over_limit() const { return queued_bytes_ > limit_; }
  // The sizes of the released values: those kept for the history, those kept for downloads, and
  // those deleted since the last call.
  [[nodiscard]] std::uint64_t queued_bytes() const { return queued_bytes_; }
  [[nodiscard]] std::uint64_t postponed_bytes() const { return postponed_bytes_; }
  [[nodiscard]] std::uint64_t take_deleted_bytes() { return std::exchange(deleted_bytes_, 0); }

  // True if a value may have been released below that revision.
  [[nodiscard]] bool is_due(const SwarmId& swarm, Revision below) const;
  // Deletes a bounded share of those values, and returns their size. It sees only committed rows,
  // and the batch must be committed before the next step.
  std::uint64_t step(const SwarmId& swarm, Revision below, rocksdb::WriteBatch& batch);

 private:
  struct Queue {
    std::string next_row;  // only postponed rows precede it; empty if there are no others
    std::map<std::string, ReleaseRow, std::less<>> postponed;  // by row
    std::uint64_t bytes = 0;                                   // of the other rows' values
    Revision discarded_through;
    std::set<Key> purged;
  };

  // The rows that cannot be read are left out.
  [[nodiscard]] std::uint64_t sum_rows(
      const SwarmId& swarm,
      const std::function<bool(std::string_view row, const ReleasedValue&)>& counts);
  void drop_purged(const SwarmId& swarm, Queue& queue, rocksdb::WriteBatch& batch);
  void shrink(Queue& queue, std::uint64_t bytes);
  [[nodiscard]] bool must_shrink(const Queue& queue) const;
  // Moves the next rows that are due to `postponed`.
  void take_due(const SwarmId& swarm, Queue& queue, Revision below);
  [[nodiscard]] bool was_fetched(const ValuePlace& first_chunk);

  RocksdbDatabase& database_;
  std::map<SwarmId, Queue> queues_;
  std::uint64_t limit_ = UINT64_MAX;
  bool may_postpone_ = true;
  std::uint64_t queued_bytes_ = 0;
  std::uint64_t postponed_bytes_ = 0;
  std::uint64_t deleted_bytes_ = 0;
  Mutex mutex_;
  RecentFetches fetches_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::oplog
