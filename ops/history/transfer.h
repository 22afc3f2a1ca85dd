#pragma once

// Exports and imports the keys of a swarm.

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct ExportSummary {
  Cursor at;
  std::set<std::string> omitted;  // kinds of matching state, such as "tasks"
};
// Visits the durable application keys in order, a page at a time, until `take` returns false. All
// are as of one revision: the argument "at", or the latest. The record of a large value has only
// its "stub".
[[nodiscard]] Result<ExportSummary> export_records(
    ClientExecutor& executor, const Arguments& arguments,
    const std::function<bool(Json::Array page)>& take);

// Commits the entries in groups of whole objects, and reports how many keys are done. Stops at the
// first object that is refused. Returns the number of values written.
[[nodiscard]] Result<std::size_t> import_entries(
    ClientExecutor& executor, std::vector<Entry> entries,
    const std::function<void(std::size_t done, std::size_t total)>& progress);

// Sets "changed" and "revision" if the call has made a commit. A remote client needs them to learn
// that a restore has undone the call.
void add_last_commit(Json& reply, const Observed& observed);

}  // namespace waggle::cli
