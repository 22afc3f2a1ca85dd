#pragma once

// Collects the status of every shard of a cluster. Each shard is asked with the caller's key or
// token, so it applies its access rules as a single coordinator would.

#include <cstdint>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct ShardStatus {
  std::uint64_t shard = 0;
  Result<QueryResult> status;
};

// `own` is the status from the executor's own connection. Returns all shards in order, including
// that one, or nothing if there is no other shard that the caller can ask.
[[nodiscard]] std::vector<ShardStatus> query_shards(const ClientOptions& options,
                                                    const QueryResult& own);
// Fails with the reason if a shard did not answer.
[[nodiscard]] Status check_all_answered(const std::vector<ShardStatus>& shards);

}  // namespace waggle::cli
