#pragma once

// Asks the coordinator for the views of coordinator/inspection/.

#include <cstddef>
#include <cstdint>
#include <string>

#include "ops/executor/client_executor.h"
#include "protocol/queries/inspection.h"

namespace waggle::cli {

[[nodiscard]] Result<Json> inspect_swarm(ClientExecutor& executor, const InspectQuery& query);

struct ViewPage {
  Json::Array items;
  std::string next;  // empty on the last page
};
// The coordinator scans in slices so that writes can proceed. This joins them, up to `limit` items.
[[nodiscard]] Result<ViewPage> read_view(ClientExecutor& executor, InspectQuery query,
                                         std::size_t limit = SIZE_MAX);

// Adds "waiters" to the reply, if any request waits for a pattern that matches.
[[nodiscard]] Status add_claim_waiters(ClientExecutor& executor, const std::string& glob,
                                       Json& reply);

}  // namespace waggle::cli
