#pragma once

// Exports and imports the keys of a swarm.

#include <cstddef>
#include <functional>
#include <vector>

#include "ops/client_executor.h"

namespace waggle::cli {

// Visits the durable application keys in order, a page at a time, until `take` returns false.
[[nodiscard]] Status export_records(ClientExecutor& executor, const Arguments& arguments,
                                    const std::function<bool(Json::Array page)>& take);

// Commits the entries in order and in groups, and reports how many are done. Stops at the first one
// that is refused.
[[nodiscard]] Status import_entries(ClientExecutor& executor, std::vector<Entry> entries,
                                    const std::function<void(std::size_t done)>& progress);

}  // namespace waggle::cli
