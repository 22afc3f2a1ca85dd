#pragma once

// The statements on the record of the cluster's latest move. Its states are described at MoveState.
// Each of them may be repeated after an error.

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/postgres/shard_log.h"

namespace waggle::cluster {

class MoveRecord {
 public:
  // Borrows the connection.
  explicit MoveRecord(Connection& database) : database_(database) {}

  // Also works on schema version 1.
  [[nodiscard]] Result<MoveRow> read();
  // Returns false unless `move.id` follows the id of the latest move, and that one has ended.
  [[nodiscard]] Result<bool> start(const MoveRow& move);
  // The next three do nothing if the move is not in the state before.
  [[nodiscard]] Status set_ready(const MoveRow& move);
  // For the source's owner once it has stopped serving. Confirms its log up to `seq`.
  [[nodiscard]] Status set_paused(const MoveRow& move, Fence fence, std::int64_t seq);
  [[nodiscard]] Status set_failed(const MoveRow& move, std::string_view problem);

  struct LastEntries {
    std::int64_t target_seq = 0;
    std::string_view target_body;
    std::string_view source_hash;  // of the entry that the rows were copied at
    std::int64_t source_generation = 0;
    std::string_view source_body;
  };
  // For the target's owner. Appends an entry to each log and changes the placement, all in one
  // transaction. If the move cannot be finished, it fails the move instead and returns the reason.
  [[nodiscard]] Result<std::string> finish(const MoveRow& move, Fence fence,
                                           const LastEntries& entries);

 private:
  Connection& database_;
};

}  // namespace waggle::cluster
