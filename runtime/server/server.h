#pragma once

// What `waggle serve` runs: a single coordinator or a cluster node.

#include <cstddef>
#include <string>
#include <vector>

#include "base/status.h"
#include "protocol/sessions/access.h"
#include "runtime/server/backend.h"

namespace waggle {

// All methods except run() are thread-safe.
class Server {
 public:
  virtual ~Server() = default;

  [[nodiscard]] virtual std::string endpoint() const = 0;
  // The server's public key and the number of authorized keys; empty and 0 without keys.
  [[nodiscard]] virtual std::string fingerprint() const = 0;
  [[nodiscard]] virtual std::size_t authorized() const = 0;
  // The result borrows the server.
  [[nodiscard]] virtual Backend backend() = 0;

  // Serves until stop() or a fatal error.
  [[nodiscard]] virtual Status run() = 0;
  virtual void stop() = 0;
  // Reads the authorized keys again and disconnects revoked ones. An error changes nothing.
  [[nodiscard]] virtual Status reload() = 0;
  // Ends the sessions and claims of keys or tokens that are no longer valid.
  [[nodiscard]] virtual Status revoke(const std::vector<IdentityPtr>& ended) = 0;
  // Replaces the access rules; null allows everything.
  [[nodiscard]] virtual Status set_access(AccessRulesPtr rules) = 0;
};

}  // namespace waggle
