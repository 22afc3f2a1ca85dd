#pragma once

// Runs tool calls as one agent, and gives each a result within 25 s. Not thread-safe.

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "gateway/mcp/results.h"
#include "gateway/mcp/tool_run.h"
#include "ops/executor/call_queue.h"
#include "ops/executor/instance_finder.h"

namespace waggle::gateway::mcp {

class ToolRunner {
 public:
  using Log = std::function<void(std::string_view)>;
  using ResultHandler = std::function<void(Json, const Reception&)>;
  // Joins as a free instance of `options.agent`, which may be empty; see InstanceFinder.
  ToolRunner(AgentRuntimeOptions options, std::int64_t timeout_millis, Log log);

  // Joins the swarm, unless it has already. An error appears in failure().
  void join();
  // Notes that the model is being told the id in options().
  void introduce() { notices_.introduce(options_.agent); }
  // Queues a call until the next poll().
  void add(Json id, ToolCall call, ResultHandler on_result);
  // The call gets no result.
  void cancel(const Json& id);
  // Call when fd() is readable, and at least every 100 ms if has_timers().
  void poll();
  // Returns false if an offer or a write was lost.
  [[nodiscard]] bool close();

  // The agent is empty until an instance has been found.
  [[nodiscard]] const AgentRuntimeOptions& options() const { return options_; }
  [[nodiscard]] int fd() const { return executor_ ? executor_->fd() : -1; }
  [[nodiscard]] bool idle() const { return pending_.empty(); }
  [[nodiscard]] bool has_timers() const { return !idle() || (joining_ && !executor_); }
  // Set if the agent could not start or has stopped permanently.
  [[nodiscard]] const std::optional<Error>& failure() const;

 private:
  struct Pending {
    Json id;
    ToolRun run;
    ResultHandler on_result;
    DroppedCalls::Position position = 0;
  };

  void open_agent(std::chrono::milliseconds wait);
  void close_agent();
  void give_up_id();
  [[nodiscard]] ToolRun::Port port_for(const ToolCall& call, DroppedCalls::Position position);
  void drop(const Pending& pending);
  void on_delivery(const Delivery& delivery);

  AgentRuntimeOptions options_;
  std::int64_t timeout_millis_;
  Log log_;
  AgentExit lost_;  // by all agents that have left
  InstanceFinder instances_;
  std::unique_ptr<AgentExecutor> executor_;
  std::optional<CallQueue> calls_;
  std::optional<Error> open_failure_;
  std::list<Pending> pending_;
  DroppedCalls dropped_;
  DroppedCalls::Position last_position_ = 0;
  Notices notices_;
  bool joining_ = false;
  bool id_taken_ = false;  // by another process
  bool connected_ = false;
  std::string offline_reason_ = "no coordinator answers";
};

}  // namespace waggle::gateway::mcp
