#pragma once

// Builds the commands that derive from a message, and so cannot have designated initializers.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"

namespace waggle {

// Without keys, the round is over all keys.
inline SyncCommand sync_command(RequestId request, std::vector<Key> keys,
                                const RoundOptions& options = {}) {
  SyncCommand command;
  command.set_options(options);
  command.request = request;
  command.all = keys.empty();
  command.keys = std::move(keys);
  return command;
}

inline ClaimCommand claim_command(RequestId request, ClaimVerb verb, std::string pattern,
                                  std::int64_t ttl_millis = 0, std::int64_t wait_millis = 0) {
  ClaimCommand command;
  command.request = request;
  command.verb = verb;
  command.pattern = std::move(pattern);
  command.ttl_millis = ttl_millis;
  command.wait_millis = wait_millis;
  return command;
}

}  // namespace waggle
