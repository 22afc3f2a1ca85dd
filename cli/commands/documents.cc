#include "cli/commands/documents.h"

#include <algorithm>

#include "cli/commands/commands.h"

namespace waggle::cli {

Status each_record(RequestClient& client, const std::string& glob, const Config& config,
                   const std::function<void(const Change&)>& take) {
  return each_record(client, glob, client_options(config), take);
}

Status each_conflict(RequestClient& client, const std::string& glob, const Config& config,
                     const std::function<void(const ParkedConflict&)>& take) {
  return each_conflict(client, glob, client_options(config), take);
}

Result<FoundDocument> find_document(RequestClient& client, std::string_view what,
                                    std::string_view prefix, const std::string& id,
                                    const Config& config) {
  return find_document(client, what, prefix, id, client_options(config));
}

Result<bool> all_shown(RequestClient& client, const Config& config) {
  const Result<QueryResult> status = client.query(StatusQuery{}, config.timeout_millis);
  if (!status) return std::unexpected(status.error());
  return std::ranges::none_of(status->swarms, [&](const SwarmInfo& one) {
    return one.swarm.value() == config.swarm && is_hidden(one);
  });
}

}  // namespace waggle::cli
