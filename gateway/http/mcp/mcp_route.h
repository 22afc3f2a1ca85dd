#pragma once

// MCP over streamable HTTP. A client that sends "initialize" gets a session with an agent of its
// own. Requests of the stateless revision cannot be told apart, so those with the same token and
// URL share one. Thread-safe.

#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "gateway/http/mcp/mcp_session.h"
#include "gateway/http/members/member_routes.h"

namespace waggle::gateway::http {

class McpRoute {
 public:
  explicit McpRoute(MemberRoutes& members);

  [[nodiscard]] Response serve(Connection& connection, const Caller& caller, const Target& target);

 private:
  using SessionPtr = std::shared_ptr<McpSession>;
  using Sessions = std::map<std::string, SessionPtr>;

  Response post(Connection& connection, const Caller& caller, const McpOptions& options);
  Response post_batch(const RequestHead& head, const mcp::RpcMessage& batch, const Caller& caller);
  Response post_stateless(const mcp::RpcRequest& request, const Caller& caller,
                          const McpOptions& options);
  Response initialize(const mcp::RpcRequest& request, const Caller& caller,
                      const McpOptions& options);
  Response respond(const mcp::RpcRequest& request, const Caller& caller, McpSession& session) const;
  // Returns null for a notification or a cancelled request.
  Json handle(const mcp::RpcRequest& request, const Caller& caller, McpSession& session) const;

  OrResponse<SessionPtr> find_session(const RequestHead& head, const Caller& caller,
                                      const Json& request_id);
  Result<SessionPtr> shared_session(const Caller& caller, const McpOptions& options);
  void store(Sessions& sessions, const std::string& key, SessionPtr session)
      WAGGLE_REQUIRES(mutex_);
  [[nodiscard]] const mcp::Protocol& protocol(const MemberOptions& options) const {
    return options.observer ? read_only_ : read_write_;
  }

  MemberHost& host_;
  mcp::LongResults long_results_;
  const mcp::Protocol read_write_;
  const mcp::Protocol read_only_;

  // The host limits the number of live sessions, and store() drops the others.
  Mutex mutex_;
  // By the hash of the id, so that the time of a lookup reveals nothing.
  Sessions by_id_ WAGGLE_GUARDED_BY(mutex_);
  Sessions shared_ WAGGLE_GUARDED_BY(mutex_);  // null while it is being opened
};

}  // namespace waggle::gateway::http
