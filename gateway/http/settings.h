#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "gateway/http/client_memory.h"
#include "gateway/namespace.h"
#include "runtime/io/local_users.h"

namespace waggle::gateway::http {

// The [http] section of the configuration.
struct Settings {
  std::string listen;  // empty: HTTP is off
  // File names; empty if unused.
  std::string tokens;
  std::string tls_cert;
  std::string tls_key;
  std::vector<std::string> allowed_hosts;    // lower case, without ports
  std::vector<std::string> allowed_origins;  // as browsers send them in Origin
  LocalUsers users;  // who is served without tokens; of coordinator.allowed_users
  std::uint64_t body_bytes = std::uint64_t{4} << 20;
  std::uint64_t result_bytes = std::uint64_t{128} << 20;
  std::int64_t timeout_millis = 10'000;
  std::size_t connections = 8'192;
  std::size_t members = 5'000;
  // A running server sets it, for all copies of its settings.
  std::shared_ptr<ClientMemory> memory;
};

}  // namespace waggle::gateway::http
