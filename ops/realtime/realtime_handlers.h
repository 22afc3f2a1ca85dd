#pragma once

// The handlers of the real-time rows in the operation table.

#include "ops/operation.h"

namespace waggle::cli {

[[nodiscard]] Status build_realtime_set(Request& request);
[[nodiscard]] Status build_realtime_remove(Request& request);
[[nodiscard]] Status build_realtime_input(Request& request);
[[nodiscard]] Status build_realtime_resolve(Request& request);
[[nodiscard]] Status build_realtime_snapshot(Request& request);
[[nodiscard]] Status build_realtime_watch(Request& request);
[[nodiscard]] Status build_realtime_unwatch(Request& request);
[[nodiscard]] Status build_realtime_view(Request& request);
// Sends one update without an agent.
[[nodiscard]] Result<Reply> call_realtime(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
