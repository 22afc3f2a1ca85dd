#pragma once

// The "restore" operation: writes an earlier value of a key again.

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// If the key's object no longer exists, all its keys come back together.
[[nodiscard]] Result<Reply> call_restore(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
