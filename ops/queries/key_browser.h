#pragma once

// Pages of keys and of one key's versions, for browsing large swarms.

#include <cstddef>
#include <deque>

#include "ops/executor/client_executor.h"
#include "protocol/queries/history.h"

namespace waggle::cli {

// Lists the keys below a prefix with short previews. Keys that continue past a '/' are folded into
// one folder, whose contents are skipped, not read.
[[nodiscard]] Result<Reply> call_key_page(ClientExecutor& executor, const Request& request);

using NewestFirst = std::deque<LogOperation>;

// Lists a key's versions, newest first, by following each one's parent through the log.
[[nodiscard]] Result<Reply> call_key_history(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
