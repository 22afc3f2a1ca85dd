#pragma once

// Streams a swarm's changes as server-sent events. The stream pulls one delta chunk at a time, so
// a slow reader needs no queue: it only skips intermediate values.

#include "gateway/http/api/caller.h"
#include "gateway/http/transport/message.h"

namespace waggle::cli::http {

// Describes the stream's parameters. It is not a row of the operation table.
[[nodiscard]] const Operation& events_operation();
[[nodiscard]] Response open_change_stream(const Caller& caller, const Arguments& arguments);

}  // namespace waggle::cli::http
