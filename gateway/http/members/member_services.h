#pragma once

// What the members of a host share. Thread-safe.

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "gateway/http/api/read_budget.h"
#include "gateway/http/transport/blocking_pool.h"
#include "ops/executor/call_runner.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/server/backend.h"

namespace waggle::gateway::http {

class MemberServices {
 public:
  MemberServices(Backend backend, std::uint64_t result_bytes, ClientMemory& memory)
      : backend_(std::move(backend)), read_budget_{result_bytes, memory} {}
  ~MemberServices() { stopping_ = true; }

  [[nodiscard]] const std::shared_ptr<AgentLoop>& loop() const { return loop_; }
  // The results borrow this object.
  [[nodiscard]] PortOpener port_opener(const SwarmId& swarm, const IdentityPtr& who);
  // `wake` is called whenever a call has finished. No call starts while `is_paused`.
  [[nodiscard]] std::unique_ptr<CallRunner> call_runner(const ClientOptions& options,
                                                        const IdentityPtr& who,
                                                        std::function<void()> wake,
                                                        std::function<bool()> is_paused);

 private:
  class PooledCalls;

  const Backend backend_;
  ReadBudget read_budget_;
  std::atomic<int> waiting_reads_ = 0;
  std::atomic<bool> stopping_ = false;
  const std::shared_ptr<AgentLoop> loop_ = std::make_shared<AgentLoop>();
  // Separate, so that slow calls cannot keep members from reconnecting.
  BlockingPool connects_;
  BlockingPool calls_;
};

}  // namespace waggle::gateway::http
