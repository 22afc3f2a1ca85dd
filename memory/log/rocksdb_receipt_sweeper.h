#pragma once

// Deletes the receipts of keys whose tombstones and history have expired. The checkpoint shows
// which these are: it lacks such a key, or has a record that began a new chain of receipts.
//
// A pass reads all receipts of a swarm, in steps. It keeps nothing in the store, so it also finds
// what earlier versions or an interrupted pass left behind.

#include <cstddef>
#include <deque>
#include <functional>
#include <set>
#include <string>

#include "memory/log/rocksdb_log.h"

namespace waggle::oplog {

class ReceiptSweeper {
 public:
  // The checkpoint must include the records of all receipts that were made at a lower head.
  using SettledBelow = std::function<Revision(const SwarmId&)>;

  explicit ReceiptSweeper(RocksdbDatabase& database) : database_(database) {}

  // Queues a pass, which begins after any that is under way.
  void schedule(const SwarmId& swarm);
  [[nodiscard]] bool idle() const { return next_row_.empty() && queue_.empty(); }
  // Reads about `rows` committed rows, and returns how many it read. The batch must be committed
  // before the next step.
  std::size_t step(std::size_t rows, const SettledBelow& settled, rocksdb::WriteBatch& batch);

 private:
  struct Budget {
    std::size_t rows;
    std::size_t rows_read = 0;
    std::size_t bytes_read = 0;
    [[nodiscard]] bool spent() const;
  };

  void continue_pass(Revision settled, Budget& budget, rocksdb::WriteBatch& batch);

  RocksdbDatabase& database_;
  std::deque<SwarmId> queue_;
  std::set<SwarmId> queued_;
  SwarmId swarm_;         // of the current pass
  std::string next_row_;  // where it continues; empty between passes
};

}  // namespace waggle::oplog
