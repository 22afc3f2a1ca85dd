#pragma once

// The operations that erase data from the store's files, and optionally wait until it is gone.

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// Deletes a key and its history. The reply has the code kNotFound if the key had neither a value
// nor a history. With "wait", it fails with kTimeout if the bytes are still in the store's files
// after "timeout".
[[nodiscard]] Result<Reply> call_purge(ClientExecutor& executor, const Request& request);
// Discards tombstones, and has the store give back the space of deleted data. It waits likewise.
[[nodiscard]] Result<Reply> call_compact(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
