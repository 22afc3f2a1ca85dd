#pragma once

// Builds the commands that derive from a message, and so cannot have designated initializers.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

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

}  // namespace waggle
