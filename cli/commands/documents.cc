#include "cli/commands/documents.h"

#include <algorithm>

namespace waggle::cli {

Result<bool> all_shown(RequestClient& client, const Config& config) {
  const Result<QueryResult> status = client.query(StatusQuery{}, config.timeout_millis);
  if (!status) return std::unexpected(status.error());
  return std::ranges::none_of(status->swarms, [&](const SwarmInfo& one) {
    return one.swarm.value() == config.swarm && is_hidden(one.keys, one.state_bytes);
  });
}

}  // namespace waggle::cli
