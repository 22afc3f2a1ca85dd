#pragma once

// Streams a swarm's changes as server-sent events. The stream pulls one delta chunk at a time, so
// a slow reader needs no queue: it only skips intermediate values.

#include "gateway/http/api/caller.h"
#include "gateway/http/api/change_watch.h"
#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

// Describes the stream's parameters. It is not a row of the operation table.
[[nodiscard]] const Operation& events_operation();
// A `last_event_id` that is not empty overrides the argument `since`.
[[nodiscard]] Response open_change_stream(const Caller& caller, ChangeWatch& watch,
                                          const Arguments& arguments,
                                          const std::string& last_event_id);

}  // namespace waggle::gateway::http
