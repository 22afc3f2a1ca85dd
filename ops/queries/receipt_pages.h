#pragma once

// Pages of receipts without their values, and single receipts. Within its key, a receipt is named
// "REVISION.NUMBER".

#include "ops/executor/client_executor.h"
#include "ops/operation.h"

namespace waggle::cli {

// Lists one key's receipts newest first, or the latest receipt of each key.
[[nodiscard]] Result<Reply> call_receipt_page(ClientExecutor& executor, const Request& request);
[[nodiscard]] Result<Reply> call_receipt_show(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
