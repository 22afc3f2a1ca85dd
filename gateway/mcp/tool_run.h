#pragma once

// Drives the steps of one tool call through an agent, within their time limits. Only the replies
// may come from another thread.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/mutex.h"
#include "gateway/mcp/call_steps.h"
#include "gateway/mcp/reception.h"

namespace waggle::gateway::mcp {

class ToolRun {
 public:
  struct Port {
    // The reply is one of a CallQueue. Returns an id that is not 0.
    std::function<std::uint64_t(Json call, ReplyHandler)> start;
    std::function<void(std::uint64_t id)> abandon;
    std::function<void(const Json& grant)> release;
    std::function<void(ReceivedCommand)> note_received;
    // Without a replica it is not told of changes, so a wait for one repeats the query.
    bool has_replica = true;
  };

  ToolRun(ToolCall call, Port port) : steps_(std::move(call)), port_(std::move(port)) {}

  // Returns true when all steps are done. Optional steps are skipped unless the agent is
  // `connected`, and others start only if they `may_start`.
  bool advance(const AgentId& agent, bool connected, bool may_start);
  // Ends the current step with its result, or else with this one.
  void end_step(Json otherwise);
  // The model gets no result.
  void cancel();
  // The keys that a long poll waits for have changed.
  void note_change() { repeat_at_ = std::chrono::milliseconds(0); }
  // The next agent does not hold what this one was granted.
  void note_agent_replaced();
  // REQUIRES: all steps are done.
  [[nodiscard]] Json finish(const AgentId& agent, Json::Array notices) {
    return steps_.finish(agent, std::move(notices));
  }

  [[nodiscard]] const CallSteps& steps() const { return steps_; }
  [[nodiscard]] bool started() const { return slot_ != nullptr; }
  [[nodiscard]] Reception reception() const { return {observed_, port_.note_received}; }
  [[nodiscard]] std::chrono::milliseconds age() const;
  // Until advance() is due even without a reply.
  [[nodiscard]] std::chrono::milliseconds time_left() const;

 private:
  // Each step has its own, because an abandoned one may still answer.
  struct Slot {
    Mutex mutex;
    std::optional<Reply> reply WAGGLE_GUARDED_BY(mutex);
  };

  void start(const AgentId& agent);
  void take_reply();

  CallSteps steps_;
  const Port port_;
  const std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
  std::shared_ptr<Slot> slot_;  // of the current step, once it has started
  std::uint64_t call_ = 0;
  std::optional<Json> result_;
  ObservedPtr observed_;                                // by the action
  std::optional<std::chrono::milliseconds> repeat_at_;  // the age at which a long poll asks again
};

}  // namespace waggle::gateway::mcp
