#pragma once

// Reports the problems that no call returns, to on_warning or to standard error. Thread-safe.

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <waggle/agent.h>

#include "base/mutex.h"
#include "bindings/cpp/conversion/application_code.h"
#include "protocol/calls/writes.h"

namespace waggle {

class AgentRuntime;

class AgentWarnings : public std::enable_shared_from_this<AgentWarnings> {
 public:
  // Each has its own rate limit, so that a flood of one does not hide the others.
  enum class Topic : std::uint8_t { kRefusal, kException, kClaim, kEntity, kReplica };

  AgentWarnings(std::string agent, std::function<void(const std::string&)> on_warning)
      : agent_(std::move(agent)), on_warning_(std::move(on_warning)) {}

  // Makes the callbacks report their exceptions, and sets missing ones that would report a loss.
  // They then refer to this object.
  void adapt(AgentEvents& events);
  // Borrows the runtime. Null ends that, and drops all later warnings.
  void connect(AgentRuntime* runtime);

  [[nodiscard]] bool has_handler() const { return on_warning_ != nullptr; }

  // ---- These only queue a warning for the agent's thread, so the caller may hold locks.
  void add(Topic topic, const std::string& text);
  // Waits a while for forget_refusal(), if there is a `request`. Then `data` keeps `write`, if set.
  void add_refusal(RequestId request, const std::string& key, const WriteResult& result,
                   OwnThrough write);
  void forget_refusal(RequestId request);
  // Queues all that is delayed.
  void flush();

  // ---- These run the application's code.
  void emit(const std::string& text) const;
  void emit_queued();
  // Returns an empty value if `call` throws.
  template <typename Call>
  auto run_callback(const char* name, const Call& call) {
    auto result = call_application(call);
    if (!result) add(Topic::kException, name + (" threw: " + result.error().text));
    if constexpr (!std::is_void_v<decltype(call())>)
      return std::move(result).value_or(decltype(call())());
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Unreceived {
    Clock::time_point due;
    std::string text;
    OwnThrough write;
  };
  struct Window {
    Clock::time_point end;
    std::size_t count = 0;
    std::string last{};
  };

  void queue(Topic topic, std::string text) WAGGLE_REQUIRES(mutex_);
  void queue_oldest_refusal() WAGGLE_REQUIRES(mutex_);
  void queue_due(Clock::time_point now) WAGGLE_REQUIRES(mutex_);
  void start_timer() WAGGLE_REQUIRES(mutex_);
  void run_timer(const std::stop_token& stop);

  const std::string agent_;
  const std::function<void(const std::string&)> on_warning_;
  std::atomic<bool> any_queued_ = false;  // spares most deliveries the mutex
  Mutex mutex_;
  AgentRuntime* runtime_ WAGGLE_GUARDED_BY(mutex_) = nullptr;
  std::map<RequestId, Unreceived> refusals_ WAGGLE_GUARDED_BY(mutex_);
  std::map<Topic, Window> windows_ WAGGLE_GUARDED_BY(mutex_);
  std::deque<std::string> queued_ WAGGLE_GUARDED_BY(mutex_);
  bool timer_runs_ WAGGLE_GUARDED_BY(mutex_) = false;
  std::jthread timer_ WAGGLE_GUARDED_BY(mutex_);  // runs only while something is delayed
};

}  // namespace waggle
