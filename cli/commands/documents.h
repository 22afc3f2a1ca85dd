#pragma once

// Tells whether the access rules hide a part of a swarm.

#include <cstdint>

#include "base/status.h"
#include "cli/config/config.h"
#include "client/request_client.h"

namespace waggle::cli {

// The size and the digest of a swarm require read permission on all its keys.
[[nodiscard]] inline bool is_hidden(std::uint64_t keys, std::uint64_t state_bytes) {
  return keys > 0 && state_bytes == 0;
}
// False: the access rules hide keys of the swarm from whoever asks.
[[nodiscard]] Result<bool> all_shown(RequestClient& client, const Config& config);

}  // namespace waggle::cli
