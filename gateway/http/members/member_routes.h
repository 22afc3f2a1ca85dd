#pragma once

// The routes of HTTP members. Thread-safe.

#include <optional>

#include "gateway/http/api/caller.h"
#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"

namespace waggle::cli::http {

class MemberRoutes {
 public:
  explicit MemberRoutes(const Settings&) {}

  // Returns nothing if the request is not for a member.
  [[nodiscard]] std::optional<Response> serve(Connection&, const Caller&, const Target&) {
    return std::nullopt;
  }
};

}  // namespace waggle::cli::http
