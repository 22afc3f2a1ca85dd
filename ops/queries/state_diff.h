#pragma once

// Compares a swarm's state at two revisions.

#include <map>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct KeyDifference {
  RecordPtr before;  // null if the key was absent
  RecordPtr after;
};

// Ignores CRDT metadata, which differs even after a restore.
[[nodiscard]] bool shows_same_value(const KeyDifference& sides);

struct StateDiff {
  Revision from;
  Revision to;
  std::map<Key, KeyDifference> keys;  // only those whose values differ
};

// Takes the arguments of the "diff" operation. The revisions may come in either order.
[[nodiscard]] Result<StateDiff> diff_states(ClientExecutor& executor, const Arguments& arguments);

}  // namespace waggle::cli
