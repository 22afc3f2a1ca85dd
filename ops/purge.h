#pragma once

// The "purge" operation: deletes a key, erases its history, and optionally waits for the store.

#include "ops/client_executor.h"

namespace waggle::cli {

// The reply has the code kNotFound if the key had neither a value nor a history. With "wait", it
// fails with kTimeout if the bytes are still in the store's files after "timeout".
[[nodiscard]] Result<Reply> call_purge(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
