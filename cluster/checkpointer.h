#pragma once

// Keeps an owned shard's log short, on its own thread and connection. When the log outgrows both
// the last checkpoint and a minimum size, it uploads a new checkpoint and deletes the entries
// before it, except for a tail that standbys may still need. After a purge it also deletes the
// entries that held the purged values.

#include <cstdint>
#include <stop_token>
#include <thread>

#include "cluster/lease.h"
#include "cluster/purge_pacer.h"
#include "memory/replicated/shard_copy.h"

namespace waggle::cluster {

class Checkpointer {
 public:
  // Borrows the lease and the copy. Runs until the lease ends, and the destructor waits for that.
  Checkpointer(const DatabaseAddress& database, const ShardRow& row, std::int64_t min_log_bytes,
               Lease& lease, ShardCopy& copy);

 private:
  void run();
  [[nodiscard]] Status step();
  [[nodiscard]] Status write_checkpoint();
  [[nodiscard]] Status trim(std::int64_t floor);

  Connection database_;
  ShardLog log_;
  const std::int64_t min_log_bytes_;
  Lease& lease_;
  ShardCopy& copy_;
  CheckpointInfo published_;
  PurgePacer purges_;
  std::int64_t trimmed_through_ = 0;  // in this term
  std::jthread thread_;
};

}  // namespace waggle::cluster
