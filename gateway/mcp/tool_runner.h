#pragma once

// Runs tool calls as one agent, and gives each a result within 25 s. Not thread-safe.

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "gateway/mcp/tool_call.h"
#include "ops/call_queue.h"

namespace waggle::cli::mcp {

class ToolRunner {
 public:
  using Log = std::function<void(std::string_view)>;
  ToolRunner(AgentRuntimeOptions options, std::int64_t timeout_millis, Log log);

  // Joins the swarm, unless it has already. An error appears in failure().
  void join();
  // Queues a call until the next poll().
  void add(Json id, ToolCall call, CallQueue::ResultHandler on_result);
  // The call gets no result.
  void cancel(const Json& id);
  // Call when fd() is readable, and at least every 100 ms unless idle().
  void poll();
  void close();

  [[nodiscard]] const AgentRuntimeOptions& options() const { return options_; }
  [[nodiscard]] int fd() const { return executor_ ? executor_->fd() : -1; }
  [[nodiscard]] bool idle() const { return pending_.empty(); }
  // Set if the agent could not start or has stopped permanently.
  [[nodiscard]] const std::optional<Error>& failure() const;

 private:
  using Clock = AgentExecutor::Clock;
  struct Pending {
    Json id;
    ToolCall call;
    CallQueue::ResultHandler on_result;
    Clock::time_point since = Clock::now();
    CallQueue::CallId started = 0;
    std::optional<Json> result{};
    bool outdated = false;  // a long poll's keys changed after it started
  };

  void start(Pending& pending);
  // Returns the result once it is due.
  std::optional<Json> advance(Pending& pending);
  void on_event(const Json& event);
  void on_delivery(const Delivery& delivery);

  AgentRuntimeOptions options_;
  std::int64_t timeout_millis_;
  Log log_;
  std::unique_ptr<AgentExecutor> executor_;
  std::optional<CallQueue> calls_;
  std::optional<Error> open_failure_;
  std::list<Pending> pending_;
  Json::Array notices_;  // sent with the next result
  bool connected_ = false;
  std::string offline_reason_ = "no coordinator answers";
};

}  // namespace waggle::cli::mcp
