#pragma once

#include <functional>

#include "cluster/postgres/shard_log.h"
#include "memory/replicated/shard_copy.h"

namespace waggle::cluster {

// Returns a copy to the start of the log.
using ResetCopy = std::function<Status(ShardCopy&)>;

// Brings the copy up to entry `through`, by way of the checkpoint if the log no longer reaches back
// far enough. `row` must have been read on the log's present connection.
//
// If the copy holds writes that the log lacks, this stops the shard for all nodes and fails with
// kStale. Once that rollback has been accepted, it rebuilds the copy instead. A copy that may hold
// such writes is passed to `reset` first.
[[nodiscard]] Status catch_up(ShardLog& log, const ShardRow& row, std::int64_t through,
                              ShardCopy& copy, const ResetCopy& reset);

}  // namespace waggle::cluster
