#include "bench/presence_agent.h"

#include <stdexcept>
#include <utility>

#include "agent/agent.h"
#include "bench/swarm.h"
#include "protocol/calls/presence.h"

namespace waggle::bench {

PresenceAgent::PresenceAgent(const std::string& endpoint, const std::string& id,
                             std::shared_ptr<AgentLoop> loop, OnEvents on_events)
    : on_events_(std::move(on_events)) {
  AgentRuntimeOptions options;
  options.coordinator = endpoint;
  options.swarm = SwarmId(kSwarmName);
  options.agent = AgentId(id);
  auto runtime = AgentRuntime::open(options, std::move(loop),
                                    [this](const Delivery& delivery) { deliver(delivery); });
  if (!runtime) throw std::runtime_error(runtime.error().text);
  runtime_ = std::move(*runtime);
}

std::size_t PresenceAgent::run(std::span<const presence::CallPtr> calls, std::size_t depth) {
  std::future<void> finished;
  runtime_->inspect([&](const Agent&) {
    finished_ = {};
    finished = finished_.get_future();
    remaining_ = calls;
    depth_ = depth;
    found_ = 0;
    post_next();
  });
  finished.wait();  // bounded, because every call has a timeout
  if (!failure_.empty()) throw std::runtime_error(failure_);
  return found_;
}

void PresenceAgent::post_next() {
  for (; failure_.empty() && outstanding_ < depth_ && !remaining_.empty();
       remaining_ = remaining_.subspan(1)) {
    if (runtime_->post(PresenceCommand{runtime_->next_request(), remaining_.front()})) {
      ++outstanding_;
    } else {
      failure_ = "the agent's command queue is full";
    }
  }
  if (outstanding_ == 0) finished_.set_value();
}

void PresenceAgent::deliver(const Delivery& delivery) {
  if (const auto* done = get_if<PresenceDelivery>(&delivery)) {
    if (!done->request) return on_events_ ? on_events_(done->response->events) : void();
    found_ += done->response->matches.entities.size();
  } else if (const auto* refused = get_if<CommandFailed>(&delivery)) {
    failure_ = refused->error.text;
  } else {
    return;
  }
  if (--outstanding_ == 0) post_next();
}

}  // namespace waggle::bench
