#pragma once

// Runs operations as a member of a swarm. Replies and events are the objects of the JSON lines
// protocol.
//
// Not thread-safe. The owner waits for fd() and calls poll(); all callbacks run on the owner's
// thread. Until ready() is true, the owner should also call poll() every few tens of milliseconds.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "ops/call_runner.h"
#include "ops/call_scheduler.h"
#include "ops/delivery_queue.h"
#include "ops/open_requests.h"
#include "ops/operation.h"
#include "ops/running_handlers.h"
#include "protocol/calls/link.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/realtime.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/tree.h"
#include "runtime/agent_runtime.h"

namespace waggle {
struct ClaimDone;
struct ClaimGained;
struct ClaimLost;
struct ClaimWaits;
struct OfferSettled;
struct Progress;
struct RefusedListed;
struct SyncDone;
struct WriteSettled;
}  // namespace waggle

namespace waggle::cli {

// How to recognize the calls of the state-request handler, which must not wait for the round.
enum class HandlerCalls : std::uint8_t {
  kUnmarked,      // any call made while it runs may be one
  kMarked,        // by Request::from_handler, unless it has passed the work to another thread
  kAlwaysMarked,  // by Request::from_handler alone
  kNone,          // it cannot call this agent
};

// All are optional.
struct AgentCallbacks {
  std::function<void(const Json&)> on_event{};         // events that answer no request
  std::function<void(std::string_view)> on_notice{};   // messages for a log
  std::function<void(const Delivery&)> on_delivery{};  // every delivery, after its event or reply
  std::function<void()> on_first_state{};  // the replica has caught up for the first time
  std::function<bool()> is_backlogged{};   // while true, "lagged" replaces changes
  bool hands_over_changes = false;         // every change and every reply reaches the application
  HandlerCalls handler_calls = HandlerCalls::kUnmarked;
};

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
};

// Gets the outcome of a write before its reply is built, and returns true if it needs no JSON.
using OutcomeFilter = std::function<bool(const WriteSettled&)>;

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
  // Makes close() report that the application has vanished.
  void leave_as_lost() { lost_ = true; }

  void watch(bool on) { watching_ = on; }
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
  [[nodiscard]] bool ready() const { return ready_; }
  // False at the limit of open requests; the caller should pause.
  [[nodiscard]] bool has_capacity() const;
  [[nodiscard]] bool idle() const { return open_.empty() && scheduler_.recovered_writes() == 0; }
  // True while an open read, round, claim, query or task report has time left.
  [[nodiscard]] bool has_timed_request() const;
  // Makes the timeout of direct calls start again whenever bytes have moved. Call it before any.
  void measure_silence() { measures_silence_ = true; }
  // The time since a long transfer last made progress. Thread-safe.
  [[nodiscard]] Clock::duration silence() const { return Clock::now() - last_transfer_.load(); }
  // A "leave" operation arrived. The owner should wait for idle() and then call close().
  [[nodiscard]] bool leave_requested() const { return leave_.has_value(); }
  // Set if the agent stopped permanently: its store failed or the coordinator refused it.
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }
  // Valid until close().
  [[nodiscard]] AgentRuntime& runtime() { return *runtime_; }
  // In interval mode, sends the pending writes now.
  void flush();

 private:
  struct OpenRequest {
    const Operation* operation = nullptr;
    Json id;
    ReplyHandler on_reply;
    OutcomeFilter filter{};
    Arguments arguments{};  // those that the reply needs
    Clock::time_point deadline{};
    bool waits = false;   // for a claim, task or message
    std::string taker{};  // the caller that takes a claim
    bool is_offer = false;
    bool withdraws = false;                          // an offer without a value
    std::shared_ptr<std::atomic<bool>> cancelled{};  // of a direct call
    std::shared_ptr<Request> retyped{};              // runs again if the key has another type
    std::shared_ptr<Reply> mismatch{};               // the answer if that type cannot be read
    std::shared_ptr<Request> fetching{};             // runs once its key's record has been fetched
    std::vector<Command> on_failure{};               // until the core has the call
  };

  AgentExecutor(AgentRuntimeOptions options, std::int64_t timeout_millis, AgentCallbacks callbacks,
                AgentHosting& hosting);

  void control(const Request& call, OpenRequest request);
  // Returns how many waits the arguments name.
  std::size_t stop_waiting(const Arguments& arguments);
  [[nodiscard]] CallScheduler::Hooks scheduler_hooks();
  enum class Path : std::uint8_t { kCore, kDirect, kFetchFirst };
  [[nodiscard]] Path path_of(const Request& request);
  [[nodiscard]] CallScheduler::Turn turn_of(RequestId id, Request request, Path path);
  // These take a request that is in open_.
  Status start(RequestId id, Request request, Path path);
  Status start_command(RequestId id, Request request);
  Status start_call(RequestId id, Request request);
  Status resume(RequestId id, Request request, const Reply& fetched);
  void post_on_failure(const std::vector<Command>& commands);
  void start_due_calls();
  void retry_with_stored_type(RequestId request, Reply refusal);
  void on_call_result(RequestId request, Result<Reply> result);
  void finish_waiting_calls();
  void finish_call(RequestId request, Result<Reply> result);
  void release_reads();
  void abandon_requests();
  [[nodiscard]] bool store_failed() const { return failure_ && failure_->code == Code::kUnknown; }
  // Returns null if the key has no offer.
  Json take_offer_id(const Key& key);

  [[nodiscard]] Json id_of(RequestId request);
  void reply(RequestId request, const Reply& answer);
  void emit(const Json& event) const;
  void notice(std::string_view text) const;
  void mark_caught_up();
  void mark_offline(const std::string& reason);

  // In agent_deliveries.cc.
  void on(const Alarm& alarm) { notice(alarm.text); }
  void on(const WriteQueued& queued);
  void on(const CommandFailed& failure);
  void on(const WriteSettled& settled);
  void on(const EphemeralSettled& settled);
  void on(const EphemeralChanged& changed);
  void on(const ReadDone& done);
  void on(const StateChanged& changed);
  void on(const CaughtUp& caught_up);
  void on(const Progress& progress);
  void on(const LinkChanged& link);
  void on(const OfferSettled& settled);
  void on(const SyncDone& done);
  void on(const AwaitDone& done);
  void on(const ClaimDone& done);
  void on(const ClaimWaits& waits);
  void on(const ClaimGained& gained);
  void on(const ClaimLost& lost);
  void on(const WriteOverruled& overruled);
  void on(const WritesLost& lost);
  void on(const DigestMismatch& mismatch);
  void on(const TreeDelivery& delivery);  // in tree/replies.cc
  void on(const RecoveryStep& step);      // in interval_mode.cc
  void on(const StatusDone& status);
  void on(const RefusedListed& listed);
  void on(const StateRequested& request);
  // In realtime/realtime_deliveries.cc.
  void on(const RealtimeDelivery& delivery);
  // In presence/deliveries.cc.
  void on(const PresenceDelivery& delivery);
  void pace_watches();
  void on(const SubscriptionsListed& listed);
  void on(const SubscriptionExpired& expired);
  // Deliveries without an event reach only AgentCallbacks::on_delivery.
  template <typename Other>
  void on(const Other&) {}

  const std::shared_ptr<RunningHandlers> handlers_ = std::make_shared<RunningHandlers>();
  const AgentRuntimeOptions options_;
  const std::int64_t timeout_millis_;
  const AgentCallbacks callbacks_;
  const bool hosted_;
  const bool client_orders_calls_;
  bool measures_silence_ = false;
  std::atomic<Clock::time_point> last_transfer_{Clock::now() - std::chrono::days(1)};
  DeliveryQueue queue_;  // outlives the two threads that use it
  std::unique_ptr<AgentRuntime> runtime_;
  std::unique_ptr<CallRunner> worker_;

  CallScheduler scheduler_;
  // The last unmarked call that was held while a handler ran, and when it counts as the handler's.
  RequestId unmarked_call_;
  std::optional<Clock::time_point> unmarked_until_;
  std::optional<Clock::time_point> alarm_at_;
  std::jthread alarm_;  // wakes the owner then

  OpenRequests<OpenRequest> open_;           // also those that the scheduler holds
  std::vector<ReadCommand> held_reads_;      // wait for the first state
  std::map<RequestId, Reply> call_results_;  // wait for the replica
  std::map<Key, Json> offer_ids_;            // of the offers that the agent core has
  std::size_t offer_id_bytes_ = 0;
  std::vector<RequestId> withdrawals_;  // for which the agent core had no room yet
  std::optional<OpenRequest> leave_;

  Link link_ = Link::kJoining;
  const Clock::time_point opened_at_ = Clock::now();
  std::optional<std::string> offline_reason_;
  std::optional<Error> failure_;
  bool watching_ = false;
  bool watches_paused_ = false;
  bool caught_up_ = false;
  bool ready_ = false;
  bool closing_ = false;
  bool lost_ = false;
  bool kept_ = false;  // set by close(): the outbox is in the data directory
};

}  // namespace waggle::cli
