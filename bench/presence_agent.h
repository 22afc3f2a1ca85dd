#pragma once

// A real agent that runs pipelines of presence calls.

#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "features/presence/calls.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle::bench {

class PresenceAgent {
 public:
  using OnEvents = std::function<void(const std::vector<presence::WatchEvent>&)>;

  // `on_events` runs on the loop's thread.
  PresenceAgent(const std::string& endpoint, const std::string& id, std::shared_ptr<AgentLoop> loop,
                OnEvents on_events = {});

  // Makes `depth` calls, waits for all their responses, and repeats. Returns the number of entities
  // found. Throws if a call fails.
  std::size_t run(std::span<const presence::CallPtr> calls, std::size_t depth);
  void run(const presence::CallPtr& call) { run({&call, 1}, 1); }

 private:
  void deliver(const Delivery& delivery);
  void post_next();

  OnEvents on_events_;
  std::span<const presence::CallPtr> remaining_;
  std::size_t depth_ = 0;
  std::size_t outstanding_ = 0;
  std::size_t found_ = 0;
  std::string failure_;
  std::promise<void> finished_;
  std::unique_ptr<AgentRuntime> runtime_;
};

}  // namespace waggle::bench
