#pragma once

// What a gateway needs from the server in its own process. The functions are thread-safe.

#include <functional>
#include <memory>

#include "runtime/io/local_peers.h"
#include "runtime/monitoring/observation.h"

namespace waggle {

struct Backend {
  // Opens a port that is subject to access rules and rate limits. A null identity is anonymous.
  std::function<Result<std::unique_ptr<LocalPort>>(const SwarmId&, IdentityPtr)> connect;
  // Never waits for a coordinator's thread.
  std::function<Observation()> observe;
  // Whether requests for the swarm belong on this cluster node. Changes nothing, and answers in the
  // same way whether or not the swarm exists. Empty for a single coordinator.
  std::function<bool(const SwarmId&)> owns = {};
};

}  // namespace waggle
