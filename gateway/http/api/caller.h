#pragma once

#include <functional>

#include "client/following_port.h"
#include "gateway/http/api/copy_stamps.h"
#include "gateway/http/api/read_budget.h"
#include "ops/executor/client_executor.h"
#include "runtime/server/backend.h"

namespace waggle::gateway::http {

// An authenticated request's way to the coordinator. Each request is a new client, like one run of
// the command line, so that requests never share claims or cursors.
struct Caller {
  [[nodiscard]] SwarmId swarm() const { return SwarmId(options.swarm); }
  [[nodiscard]] ClientMemory& memory() const { return read_budget.memory; }
  [[nodiscard]] Result<std::unique_ptr<MessagePort>> open_port() const {
    return open_following_port(std::bind_front(backend.connect, swarm(), who));
  }

  const Backend& backend;
  ReadBudget& read_budget;
  CopyStamps& stamps;
  IdentityPtr who;  // null if anonymous
  ClientOptions options;
  // Waits at most that long. True if the client has left, its token is revoked or the server stops.
  // Each of these also ends WakeSignal::wait_interruptibly() and a port's receive().
  std::function<bool(Millis)> is_gone;
  std::function<bool()> is_revoked;
  // Call this before a wait whose length the client chooses. It fails with kOverloaded if waits
  // would crowd out short requests. A streamed response needs no call.
  std::function<Status()> begin_wait = [] { return Status(); };
};

}  // namespace waggle::gateway::http
