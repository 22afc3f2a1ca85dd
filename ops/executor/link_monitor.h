#pragma once

// Follows the link of an AgentExecutor's agent. It also holds reads until the first catch-up,
// before which they would report every key as absent.

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ops/executor/request_table.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle::cli {

class LinkMonitor {
 public:
  using Clock = std::chrono::steady_clock;
  struct Hooks {
    // The reason for being offline has changed. It is empty once the agent is connected.
    std::function<void(const std::optional<std::string>&)> on_reason;
    std::function<void()> on_offline;  // called after the held reads have been posted
  };

  // `runtime` is null once the agent has left.
  LinkMonitor(std::string coordinator, const AgentCallbacks& callbacks,
              const std::unique_ptr<AgentRuntime>& runtime, RequestTable& requests, Hooks hooks)
      : coordinator_(std::move(coordinator)),
        callbacks_(callbacks),
        runtime_(runtime),
        requests_(requests),
        hooks_(std::move(hooks)) {}

  void on_change(const LinkChanged& link);
  void mark_caught_up();
  // Call it after each batch of deliveries.
  void update_ready();
  // From now on, the end of the link is no failure.
  void begin_closing() { closing_ = true; }

  // Takes the command and returns true if it is a read that must wait.
  [[nodiscard]] bool hold_read(Command& command);
  void release_reads();

  // These two are thread-safe.
  void note_transfer() { last_transfer_ = Clock::now(); }
  [[nodiscard]] Clock::duration silence() const { return Clock::now() - last_transfer_.load(); }

  [[nodiscard]] Link state() const { return state_; }
  [[nodiscard]] bool ready() const { return ready_; }
  [[nodiscard]] bool offline() const { return offline_reason_.has_value(); }
  [[nodiscard]] bool closing() const { return closing_; }
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }

 private:
  void mark_offline(const std::string& reason);

  const std::string coordinator_;
  const AgentCallbacks& callbacks_;
  const std::unique_ptr<AgentRuntime>& runtime_;
  RequestTable& requests_;
  const Hooks hooks_;
  const Clock::time_point opened_at_ = Clock::now();
  std::atomic<Clock::time_point> last_transfer_{Clock::now() - std::chrono::days(1)};
  std::vector<ReadCommand> held_reads_;
  Link state_ = Link::kJoining;
  std::optional<std::string> offline_reason_;
  std::optional<Error> failure_;
  bool caught_up_ = false;
  bool ready_ = false;
  bool closing_ = false;
};

}  // namespace waggle::cli
