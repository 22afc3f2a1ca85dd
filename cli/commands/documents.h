#pragma once

// The queries of ops/queries/records.h for commands that have a Config.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "cli/config/config.h"
#include "ops/queries/records.h"
#include "runtime/request_client.h"

namespace waggle::cli {

// Each live record of which the key matches. A swarm that does not exist yet has none.
[[nodiscard]] Status each_record(RequestClient& client, const std::string& glob,
                                 const Config& config,
                                 const std::function<void(const Change&)>& take);

// Each conflict that waits for a person and of which the key matches; an empty glob: all.
[[nodiscard]] Status each_conflict(RequestClient& client, const std::string& glob,
                                   const Config& config,
                                   const std::function<void(const ParkedConflict&)>& take);

// The size and the digest of a swarm require read permission on all its keys.
[[nodiscard]] inline bool is_hidden(const SwarmInfo& swarm) {
  return swarm.keys > 0 && swarm.state_bytes == 0;
}
// False: the access rules hide keys of the swarm from whoever asks.
[[nodiscard]] Result<bool> all_shown(RequestClient& client, const Config& config);

// `what`: "proposal", "task". Errors: kNotFound.
[[nodiscard]] Result<FoundDocument> find_document(RequestClient& client, std::string_view what,
                                                  std::string_view prefix, const std::string& id,
                                                  const Config& config);

}  // namespace waggle::cli
