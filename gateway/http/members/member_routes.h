#pragma once

// The routes of HTTP members: /v1/members/..., and operations with a Waggle-Member header.
// Thread-safe.

#include <memory>
#include <optional>

#include "gateway/http/api/caller.h"
#include "gateway/http/api/response_cache.h"
#include "gateway/http/auth/permissions.h"
#include "gateway/http/members/member_host.h"
#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"

namespace waggle::gateway::http {

class MemberRoutes {
 public:
  explicit MemberRoutes(const Settings& settings)
      : body_bytes_(settings.body_bytes), host_(settings) {}

  // Returns nothing if the request is not for a member.
  [[nodiscard]] std::optional<Response> serve(Connection& connection, const Caller& caller,
                                              const Target& target);
  // Ends the members whose token is no longer valid.
  void set_permissions(const Permissions& permissions);

  [[nodiscard]] MemberHost& host() { return host_; }
  [[nodiscard]] const MemberHost& host() const { return host_; }

 private:
  [[nodiscard]] Response open(Connection& connection, const Caller& caller, const Target& target);
  [[nodiscard]] Response join(const Caller& caller, const MemberOptions& options);
  [[nodiscard]] OrResponse<std::shared_ptr<Member>> find(const RequestHead& request,
                                                         const Caller& caller) const;
  [[nodiscard]] Response serve_operation(Connection& connection, const Caller& caller,
                                         Member& member, const Operation& operation,
                                         const Target& target);

  const std::uint64_t body_bytes_;
  ResponseCache responses_;
  MemberHost host_;
};

}  // namespace waggle::gateway::http
