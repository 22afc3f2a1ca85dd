#pragma once

// Erases purged keys from a swarm's operation log and checkpoint.

#include <cstddef>
#include <map>
#include <string_view>

#include "memory/log/rocksdb_log.h"

namespace waggle::oplog {

// The index of the last row of a batch that purges each key.
using PurgedKeys = std::map<std::string_view, std::size_t>;

// Rewrites the entries after `start` that mention the keys; they keep their positions. Deleted
// proposals that wrote one of the keys lose their history too. The coordinator, which no longer
// knows those, purges the others.
[[nodiscard]] Status erase_keys(const SwarmLog& log, const LogPosition& start,
                                const PurgedKeys& keys, rocksdb::WriteBatch& batch);

}  // namespace waggle::oplog
