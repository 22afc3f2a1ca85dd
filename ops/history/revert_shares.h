#pragma once

// A sync round can move totals between the agents that feed a counter without changing their sum.
// That makes no new version, so it is no obstacle to a revert, but the revert must not undo it.

#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// Returns `old` with the totals that its counters have in the last of the `later` versions of the
// key. A version counts for a counter only if the totals have the same sum as in `old`. The shares
// are in the metadata (protocol/values/counter_shares.h).
[[nodiscard]] Result<RecordPtr> with_later_shares(ClientExecutor& executor, const RecordPtr& old,
                                                  const std::vector<KeyVersion>& later);

}  // namespace waggle::cli
