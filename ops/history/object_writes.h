#pragma once

// Writes whole objects (protocol/keys/keyspace.h), for imports, restores and reverts.

#include <map>
#include <optional>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// The entries of one object, in the order of object_keys().
using ObjectWrite = std::vector<Entry>;

// Groups the entries by object; of two for one key of an object, the later counts. An object comes
// after those that its new values require, such as a node after its parent. An object that is being
// removed comes after those that require it in `current`. Otherwise the order is kept.
[[nodiscard]] std::vector<ObjectWrite> group_by_object(
    std::vector<Entry> entries, const std::map<Key, RecordPtr>& current = {});

// Commits the entries together.
[[nodiscard]] Result<Reply> commit_object(ClientExecutor& executor, const ObjectWrite& object);

// required_key() for a record, which may be null.
[[nodiscard]] std::optional<Key> required_by(const Key& key, const Record* record);

// The keys' live records. Absent keys are left out.
[[nodiscard]] Result<std::map<Key, RecordPtr>> read_current(ClientExecutor& executor,
                                                            const std::vector<Key>& keys);

}  // namespace waggle::cli
