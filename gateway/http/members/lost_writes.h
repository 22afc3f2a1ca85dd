#pragma once

// A membership ends with its server, so only the client can remember its writes across a restore.
// It names them when it joins again, and learns which of them the swarm's history lacks.

#include <vector>

#include "base/json/json_document.h"
#include "gateway/http/api/caller.h"

namespace waggle::gateway::http {

struct AcknowledgedWrite {
  Cursor at;
  Incarnation incarnation;  // this and `seq` are 0 for a write that acted as a command
  Seq seq;
};

// `list` is an array of objects.
[[nodiscard]] Result<std::vector<AcknowledgedWrite>> parse_acknowledged(const Json& list);
// Asks the coordinator. Returns the event "writes_lost", or null if no write is lost. Fails with
// kStale if the swarm was deleted, because joining would create it again.
[[nodiscard]] Result<Json> check_rejoin(const Caller& caller,
                                        const std::vector<AcknowledgedWrite>& writes);

}  // namespace waggle::gateway::http
