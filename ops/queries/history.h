#pragma once

// Reads a swarm's operation log and the earlier values of its keys. A revision that is no longer
// kept fails with kStale.

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// Accepts REVISION or EPOCH@REVISION, and refuses a revision that a restore has undone.
[[nodiscard]] Result<Revision> parse_revision(ClientExecutor& executor, const std::string& text);
[[nodiscard]] Json operation_json(const LogOperation& operation);

// Receives operations, oldest first and in whole commits. Returns false to stop.
using TakeOperations = std::function<Result<bool>(const std::vector<LogOperation>&)>;
struct LogExtent {
  Revision oldest;
  Revision until;     // the end of the query, or the last commit taken if `more` is set
  bool more = false;  // stopped at the limit
};
// Stops at the end of the commit in which `limit` operations are reached; 0 means no limit.
[[nodiscard]] Result<LogExtent> read_log(ClientExecutor& executor, LogQuery query,
                                         std::uint64_t limit, const TakeOperations& take);
// The same for the arguments of the "log" operation.
[[nodiscard]] Result<LogExtent> read_log(ClientExecutor& executor, const Arguments& arguments,
                                         std::uint64_t limit, const TakeOperations& take);

// Visits the versions in order. The record is null for version 0, and if it was purged or has
// expired since it was listed.
using TakeVersion = std::function<Status(std::size_t index, const RecordPtr&)>;
[[nodiscard]] Status each_version(ClientExecutor& executor, const std::vector<KeyVersion>& versions,
                                  const TakeVersion& take);
// The same for records that will be written again: their metadata includes any counter shares.
[[nodiscard]] Status each_version_with_shares(ClientExecutor& executor,
                                              const std::vector<KeyVersion>& versions,
                                              const TakeVersion& take);
// Adds the counter shares to records that were read in another way.
[[nodiscard]] Status fetch_shares(ClientExecutor& executor, std::vector<Change>& changes);
[[nodiscard]] Error version_gone(const KeyVersion& wanted);

// Like a GetQuery for one key, at an earlier revision.
[[nodiscard]] Result<QueryResult> get_record_at(ClientExecutor& executor, const Key& key,
                                                const std::string& revision);

}  // namespace waggle::cli
