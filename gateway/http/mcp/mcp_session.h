#pragma once

// An agent that runs the tool calls of an MCP client over HTTP. Thread-safe.

#include <atomic>
#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "gateway/http/members/member_host.h"
#include "gateway/http/transport/message.h"
#include "gateway/mcp/protocol.h"
#include "gateway/mcp/results.h"
#include "gateway/mcp/sessionless.h"
#include "gateway/mcp/tool_run.h"

namespace waggle::gateway::http {

struct McpOptions {
  MemberOptions member;
  std::string root;  // of the client's repository, with a final '/'; empty if it is unknown
};

class McpSession {
 public:
  [[nodiscard]] static Result<std::shared_ptr<McpSession>> open(MemberHost& host,
                                                                const Caller& caller,
                                                                McpOptions options);

  [[nodiscard]] Member& member() const { return *member_; }
  [[nodiscard]] mcp::Client client() const;
  // Notes the revision, and that the model is being told the agent's id.
  void initialize(const mcp::RpcRequest& request);
  [[nodiscard]] bool accepts_batches() const { return accepts_batches_; }

  struct Answer {
    Json result;
    mcp::Reception reception{};
  };
  // Returns nothing if the request was cancelled or its client has left.
  [[nodiscard]] std::optional<Answer> run(const Caller& caller, const Json& id,
                                          const mcp::ToolCall& call);
  void cancel(const Json& id);
  // Restarts the idle time.
  void renew();
  // Waits until the agent has left, so that its claims and its name are free.
  void close(const Caller& caller);
  // Sends pings. Only the client's answers renew the session, because the socket of a frozen or
  // unreachable client stays open.
  void stream(const Caller& caller, const BodyWriter& write);

 private:
  using Clock = std::chrono::steady_clock;
  struct Running {
    Json id;
    WakeSignal changed;
    std::atomic<bool> cancelled = false;
  };
  // The member's callbacks may outlive the session.
  struct Shared {
    Mutex mutex;
    mcp::Notices notices WAGGLE_GUARDED_BY(mutex);
    mcp::LostClaims lost_claims WAGGLE_GUARDED_BY(mutex);
    std::list<std::shared_ptr<Running>> running WAGGLE_GUARDED_BY(mutex);
  };

  [[nodiscard]] mcp::ToolRun::Port port_for(const std::shared_ptr<Running>& running) const;

  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::shared_ptr<Member> member_;
  std::string root_;
  std::atomic<bool> accepts_batches_ = false;
  std::atomic<std::uint64_t> last_ping_ = 0;
};

}  // namespace waggle::gateway::http
