#pragma once

// Runs operations as a member of a swarm. Replies and events are the objects of the JSON lines
// protocol. This class routes and starts the calls, and closes the agent. The components in
// executor/ do the rest.
//
// Not thread-safe. The owner waits for fd() and calls poll(); all callbacks run on the owner's
// thread. Until ready() is true, the owner should also call poll() every few tens of milliseconds.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "ops/executor/agent_callbacks.h"
#include "ops/executor/call_runner.h"
#include "ops/executor/delivery_queue.h"
#include "ops/executor/delivery_reporter.h"
#include "ops/executor/direct_calls.h"
#include "ops/executor/handler_calls.h"
#include "ops/executor/link_monitor.h"
#include "ops/executor/request_table.h"
#include "ops/operation.h"
#include "ops/ordering/call_scheduler.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle::cli {

// For one of many agents that a server runs. Such an agent has no thread or descriptor of its own.
// It is a partial replica, and asks the coordinator directly for reads, for trees, and for the
// record that a write needs.
struct AgentHosting {
  std::shared_ptr<AgentLoop> loop;
  std::function<void()> wake;  // replaces fd(); called from any thread
  std::unique_ptr<CallRunner> calls;
  // Its client sends a key's calls one by one, so a held call keeps back those after it.
  bool client_orders_calls = false;
};

// What was left undone when the agent closed.
struct AgentExit {
  std::uint64_t outbox = 0;    // unacknowledged writes
  std::uint64_t unstored = 0;  // writes that the local store may have lost when it failed
  bool submitted = false;      // at least one write was sent to a coordinator
  std::set<Key> offers{};      // unsettled, and therefore lost
};

// Gives the command of a request its agent's timeout, where it needs one.
void set_timeout(Command& command, Millis timeout, std::optional<Millis> of_claims);
[[nodiscard]] Status check_direct_call(const Request& request, Role role);

class AgentExecutor {
 public:
  using Clock = std::chrono::steady_clock;

  // `timeout_millis` limits operations that query the coordinator directly.
  [[nodiscard]] static Result<std::unique_ptr<AgentExecutor>> open(
      const AgentRuntimeOptions& options, std::int64_t timeout_millis, AgentCallbacks callbacks,
      AgentHosting hosting = {});

  // Runs {"op":NAME, ...arguments}. An invalid call gets an "error" reply.
  void run(Json call, const ReplyHandler& on_reply);
  // Replies carry `reply_id` unless it is null. After an error, `on_reply` is not called.
  // With `filter`, the replies to a write have a null body: "queued" always, and the last one if
  // the filter returns true. It is not used for a write whose replies name a task, proposal or
  // message.
  [[nodiscard]] Result<RequestId> submit(Request request, Json reply_id, ReplyHandler on_reply,
                                         OutcomeFilter filter = {});

  [[nodiscard]] int fd() const { return queue_.fd(); }
  // Makes fd() readable. Thread-safe.
  void wake() { queue_.wake(); }
  // Dispatches replies and events, after waiting up to `wait_millis` for the first one.
  void poll(int wait_millis = 0);
  // Leaves the swarm and sends the last reply to every open request. Not for use in a callback.
  AgentExit close();
  // What close() tells the coordinator.
  void set_parting(Parting parting) { parting_ = parting; }

  void watch(bool on) { reporter_.watch(on); }
  // Later writes to these keys are checked against these versions. Unless it hands over
  // everything, the owner calls this with the received_reads() of a reply.
  void note_received(ReceivedCommand command);
  // The round still runs, but no longer holds up other calls. Ignores any other request.
  void release_round(RequestId request);
  // Ends a wait for a claim, task or message, also at the coordinator. Its reply is a timeout,
  // unless it already has a result. Also stops a hosted agent's direct read. Ignores any other.
  void withdraw(RequestId request);
  // Answers a StateRequested that was delivered. False if the agent is overloaded.
  [[nodiscard]] bool answer_round(StateReplyCommand reply);
  // The agent has caught up, or has found that it must work offline for now.
  [[nodiscard]] bool ready() const { return link_.ready(); }
  // False at the limit of open requests; the caller should pause.
  [[nodiscard]] bool has_capacity() const;
  [[nodiscard]] bool idle() const { return requests_.empty() && !has_recovered_writes(); }
  // True while writes of an earlier process, or resent ones, are unanswered.
  [[nodiscard]] bool has_recovered_writes() const { return scheduler_.recovered_writes() > 0; }
  // True while an open read, round, claim, query or task report has time left.
  [[nodiscard]] bool has_timed_request() const;
  // Makes the timeout of direct calls start again whenever bytes have moved. Call it before any.
  void measure_silence() { direct_.measure_silence(); }
  // The time since a long transfer last made progress. Thread-safe.
  [[nodiscard]] Clock::duration silence() const { return link_.silence(); }
  // A "leave" operation arrived. The owner should wait for idle() and then call close().
  [[nodiscard]] bool leave_requested() const { return leave_.has_value(); }
  // Set if the agent stopped permanently: its store failed or the coordinator refused it.
  [[nodiscard]] const std::optional<Error>& failure() const { return link_.failure(); }
  // Valid until close().
  [[nodiscard]] AgentRuntime& runtime() { return *runtime_; }
  // In interval mode, sends the pending writes now.
  void flush();

 private:
  AgentExecutor(AgentRuntimeOptions options, std::int64_t timeout_millis, AgentCallbacks callbacks,
                AgentHosting& hosting);

  void control(const Request& call, OpenRequest request);
  // Returns how many waits the arguments name.
  std::size_t stop_waiting(const Arguments& arguments);
  [[nodiscard]] CallScheduler::Hooks scheduler_hooks();
  enum class Path : std::uint8_t { kCore, kDirect, kFetchFirst };
  [[nodiscard]] Path path_of(const Request& request);
  [[nodiscard]] CallScheduler::Turn turn_of(RequestId id, Request request, Path path);
  // These take a request that is open.
  Status start(RequestId id, Request request, Path path);
  Status start_command(RequestId id, Request request);
  Status resume(RequestId id, Request request, const Reply& fetched);
  // Posts the request's on_failure commands, and lets the calls behind it start.
  void end_request(RequestId id);
  void start_due_calls();
  void retry_with_stored_type(RequestId request, Reply refusal);
  void on_call_result(RequestId request, Result<Reply> result);

  const AgentCallbacks callbacks_;
  HandlerCallTracker handler_calls_;
  const AgentRuntimeOptions options_;
  const std::int64_t timeout_millis_;
  const bool hosted_;
  const bool client_orders_calls_;
  DeliveryQueue queue_;  // outlives the threads that use it
  std::unique_ptr<AgentRuntime> runtime_;

  // A component uses only those before it.
  CallScheduler scheduler_;
  RequestTable requests_;
  LinkMonitor link_;
  DirectCalls direct_;
  DeliveryReporter reporter_;

  std::optional<Clock::time_point> alarm_at_;
  std::jthread alarm_;                  // wakes the owner then
  std::vector<RequestId> withdrawals_;  // for which the agent core had no room yet
  std::optional<OpenRequest> leave_;
  Parting parting_ = Parting::kGoodbye;
};

}  // namespace waggle::cli
