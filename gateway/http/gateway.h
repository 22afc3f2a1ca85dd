#pragma once

// Routes HTTP requests. Each passes the Host and Origin checks. All but the probes and the
// dashboard's files then need a token or, if none are in use, must come directly from an allowed
// local user. Thread-safe.

#include <functional>
#include <map>
#include <memory>

#include "base/mutex.h"
#include "gateway/http/api/caller.h"
#include "gateway/http/api/change_watch.h"
#include "gateway/http/api/request_slots.h"
#include "gateway/http/api/response_cache.h"
#include "gateway/http/api/uploads.h"
#include "gateway/http/auth/permissions.h"
#include "gateway/http/mcp/mcp_route.h"
#include "gateway/http/members/member_routes.h"
#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"

namespace waggle::gateway::http {

struct GatewayOptions {
  Settings settings;
  Backend backend;
  CopyStamps* stamps = nullptr;  // required; must outlive the gateway
  ClientOptions client;          // the default swarm and the timeout of operations
  std::function<void(const AccessNote&)> on_access;  // may be empty
  std::function<void(std::string_view)> log_request;
  std::function<void(std::string_view)> log_failure;
};

class Gateway final : public Handler {
 public:
  Gateway(GatewayOptions options, Permissions permissions);

  void set_permissions(Permissions permissions);

  [[nodiscard]] Response respond(Connection& connection) override;
  void on_response(const Connection& connection, Response& response) override;
  void on_failure(std::string_view reason) override;

 private:
  [[nodiscard]] std::shared_ptr<const Permissions> permissions() const;
  [[nodiscard]] Response deny(const Connection& connection, int status, const Error& error) const;
  [[nodiscard]] Result<Caller> make_caller(const Connection& connection, const IdentityPtr& who,
                                           QueryString& query);

  [[nodiscard]] Response serve_api(Connection& connection, Caller caller, const Target& target);
  // Members, MCP, operations and the change stream.
  [[nodiscard]] Response serve_work(Connection& connection, const Caller& caller,
                                    const Target& target);
  [[nodiscard]] Response serve_part(Connection& connection, const Caller& caller);
  [[nodiscard]] Response serve_value(Connection& connection, const Caller& caller,
                                     const Target& target);
  bool filter_metrics(const IdentityPtr& who, MetricSet& metrics) const;
  [[nodiscard]] Response serve_probe(const Result<IdentityPtr>& who, const Target& target) const;
  [[nodiscard]] Response serve_metrics(const IdentityPtr& who, const Target& target) const;
  [[nodiscard]] Response serve_events(const RequestHead& request, const Caller& caller,
                                      const QueryString& query);
  [[nodiscard]] Response serve_operation(Connection& connection, const Caller& caller,
                                         const Operation& operation, const QueryString& query);

  const GatewayOptions options_;
  ResponseCache responses_;
  MemberRoutes members_{options_.settings};
  McpRoute mcp_{members_};
  ReadBudget read_budget_{options_.settings.result_bytes, *options_.settings.memory};
  RequestSlots slots_{options_.settings.connections};
  ChangeWatch change_watch_;
  Uploads uploads_{options_.settings};

  mutable Mutex mutex_;
  std::shared_ptr<const Permissions> permissions_ WAGGLE_GUARDED_BY(mutex_);
  std::map<int, std::uint64_t> responses_by_status_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
