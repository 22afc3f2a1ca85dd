#pragma once

// Where the deliveries of an agent meet the calls that wait for them, and the callbacks. The
// agent's thread hands deliveries in; any thread waits. A CallScheduler keeps the calls in order.
//
// Bounds: answers to writes are kept for the newest 4,096 and for those that somebody waits for; as
// many writes may be unanswered as the outbox holds; a waiting question has one place.

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include <waggle/agent.h>

#include "bindings/cpp/agent/agent_warnings.h"
#include "bindings/cpp/agent/granted_claims.h"
#include "bindings/cpp/agent/scoped_watches.h"
#include "bindings/cpp/conversion/large_values.h"
#include "bindings/cpp/tasks/running_tasks.h"
#include "ops/ordering/call_scheduler.h"
#include "ops/ordering/open_requests.h"
#include "ops/ordering/running_handlers.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/link.h"
#include "protocol/event.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle {

// Unlike a thread id, it is never reused.
[[nodiscard]] CallerId this_thread_caller();

[[nodiscard]] WriteResult to_result(const Error& error);
[[nodiscard]] WriteResult to_result(const WriteSettled& settled);
[[nodiscard]] WriteResult to_result(const EphemeralSettled& settled);
[[nodiscard]] CatchUpReport to_report(const CaughtUp& caught_up);
[[nodiscard]] StateChange to_state_change(const StateChanged& changed);

class AgentDesk {
 public:
  // `coordinator`: the address, for what is said of the link.
  AgentDesk(AgentEvents events, std::shared_ptr<AgentWarnings> warnings,
            std::string_view coordinator)
      : warnings_(std::move(warnings)),
        events_(std::move(events)),
        coordinator_(coordinator_or_default(coordinator)),
        scheduler_(scheduler_hooks()) {}

  // Call this on the options before the runtime is opened.
  void adapt(AgentRuntimeOptions& options);
  // Call this before the first delivery. Borrows the runtime until close().
  void connect(AgentRuntime& runtime, std::size_t recovered_writes);

  // ---- the agent's thread
  void deliver(const Delivery& delivery);
  // Call this before a watch's callback. Returns false if no callback may run any more.
  [[nodiscard]] bool note_received(ReceivedCommand command);
  // See agent/writing/write_start.h.
  void announce(std::shared_ptr<WriteStart> start);

  // ---- any thread
  using Deadline = std::chrono::steady_clock::time_point;
  // Before the command is posted, so that its answer finds a place. If `tell` is given, the answer
  // goes to it as a callback.
  void expect(RequestId request, std::function<void(const Delivery&)> tell = {});
  // Failures: kOverloaded when limits::kOutboxEntries writes are not answered yet.
  // `outcome`, if given, gets the delivery that settles the write.
  [[nodiscard]] Expected<void> expect_write(RequestId request,
                                            std::shared_ptr<std::optional<Delivery>> outcome = {});
  // Posts the command when its turn has come. If too many wait, returns refuse(). For
  // `captured_bytes`, see AgentRuntime::post().
  [[nodiscard]] Expected<void> post(RequestId request, Command command,
                                    std::size_t captured_bytes = 0);
  // Posts a command and waits for its answer. It fails like post() and wait().
  [[nodiscard]] Expected<Delivery> ask(Command command, Deadline deadline, std::string_view what,
                                       const std::stop_token& stop = {});
  // For a direct call: waits for the earlier calls that it overlaps, and holds up the later ones
  // until end_turn(). catch_up_now() passes those.
  [[nodiscard]] Expected<RequestId> await_turn(cli::Footprint touched, Deadline deadline);
  void catch_up_now(Deadline deadline);
  void end_turn(RequestId turn);
  // Ends the wait of a posted request, unless it has been answered.
  void withdraw(RequestId request);
  // Forgets a request that could not be posted, and fails with kOverloaded.
  [[nodiscard]] Expected<void> refuse(RequestId request);
  // The agent is leaving: rounds no longer hold up the writes behind them. False if none was held.
  bool release_held_calls();
  // While one lives, the answer to that write is kept.
  class Kept {
   public:
    Kept(AgentDesk& desk, RequestId request);
    ~Kept();
    Kept(const Kept&) = delete;
    Kept& operator=(const Kept&) = delete;

   private:
    AgentDesk& desk_;
    std::multiset<RequestId>::iterator place_;
  };
  // Failures: of the command; kTimeout; kUnavailable when the agent stopped by itself.
  [[nodiscard]] Expected<Delivery> wait(RequestId request, Deadline deadline,
                                        std::string_view what);
  [[nodiscard]] Expected<WriteResult> wait_write(RequestId request, Deadline deadline);
  [[nodiscard]] Expected<void> wait_all_writes(Deadline deadline);
  // The same, as long as there may be a coordinator that answers. How many are open still.
  std::size_t wait_handed_over(Deadline deadline);
  [[nodiscard]] Expected<void> wait_stored(Deadline deadline);
  // Fails with the first refusal since the last call that reached neither wait() nor on_settled.
  [[nodiscard]] Expected<void> check_refusals();
  [[nodiscard]] Expected<void> wait_attached(Deadline deadline);
  [[nodiscard]] Expected<void> wait_ended(Deadline deadline);
  [[nodiscard]] LinkStatus link() const;
  [[nodiscard]] RunningTasks& running_tasks() { return running_tasks_; }
  [[nodiscard]] AgentWarnings& warnings() { return *warnings_; }
  [[nodiscard]] GrantedClaims& claims() { return claims_; }
  [[nodiscard]] ScopedWatches& watches() { return watches_; }
  [[nodiscard]] UnloadedValues& unloaded() { return unloaded_; }
  // Runs `task` on the agent's thread and waits for it. In a callback, runs it directly.
  void run_as_callback(const std::function<void()>& task);

  // ---- ending; see agent_closing.cc. These do not wait in a callback or without a link.
  // Releases a claim, and warns if that fails. The release continues after the deadline.
  void release(const ClaimCommand& command, Deadline deadline = {});
  // The same for a claim that was lost, which needs neither a wait nor a warning.
  void release_lost(const ClaimCommand& command);
  // Waits for the answers to all writes and to those releases. From now on, only on_warning is
  // called, because the application may have reset its pointer to the agent.
  void drain(Deadline deadline);
  // Waits briefly for the outcomes of offers, since a round may just have taken them.
  void await_offers(Deadline deadline);
  // Warns of unreceived refusals and unsettled offers, and forgets them. Returns the offers.
  std::set<Key> report_unsettled();
  // Warns of all that is left. No callback starts afterwards.
  void close();
  // True if ending now would lose a write or an offer that report_unsettled() has not covered.
  [[nodiscard]] bool would_lose_work() const;

 private:
  struct Caller {
    std::function<void(const Delivery&)> tell;
    std::unique_ptr<Delivery> answer;  // for wait()
    Key key{};                         // of a write: its first
    bool ephemeral = false;
    bool keeps_claim = false;  // see keeps_task_claim()
    std::shared_ptr<std::optional<Delivery>> outcome{};
  };
  using Requests = cli::OpenRequests<Caller>;

  [[nodiscard]] Requests::Open* find_write(RequestId request);
  [[nodiscard]] cli::CallScheduler::Hooks scheduler_hooks();
  void schedule(const Delivery& delivery);
  void track_offers(const Delivery& delivery);
  void start_due_calls();
  void report_unstarted();
  void track_call(RequestId request, const Command& command);
  void warn(const std::string& text);
  void answer(RequestId request, const Delivery& delivery);
  void settle(RequestId request, WriteResult result, OwnThrough write = {});
  void call_back(const Delivery& delivery);
  void dispatch(const Delivery& delivery);
  [[nodiscard]] bool can_await_answers() const;
  [[nodiscard]] Failure ended_failure() const;
  [[nodiscard]] Failure unanswered_failure() const;
  [[nodiscard]] LinkStatus status_of(const LinkChanged& link) const;
  [[nodiscard]] bool stays_open(const Requests::Open& write) const;
  [[nodiscard]] std::vector<RequestId> open_writes() const;
  [[nodiscard]] bool is_unstored(RequestId request) const;
  [[nodiscard]] std::size_t unstored_writes() const;
  [[nodiscard]] bool keeps_writes() const;
  bool await_storage(std::unique_lock<std::mutex>& lock, std::vector<RequestId> writes,
                     Deadline deadline);
  [[nodiscard]] Failure timeout_failure(std::unique_lock<std::mutex>& lock,
                                        std::vector<RequestId> writes, std::string_view subject);
  // Includes those of earlier processes.
  [[nodiscard]] std::size_t unanswered_writes() const;

  const std::shared_ptr<AgentWarnings> warnings_;
  const AgentEvents events_;
  const std::string coordinator_;
  std::string swarm_;
  TaskAttempt inherited_;
  const std::shared_ptr<cli::RunningHandlers> handlers_ = std::make_shared<cli::RunningHandlers>();
  RunningTasks running_tasks_{[this](const std::string& text) { warn(text); }};
  GrantedClaims claims_;
  ScopedWatches watches_{*this};
  UnloadedValues unloaded_;
  bool hands_over_changes_ = false;
  bool batches_ = false;  // in interval mode
  bool has_data_ = false;

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  Requests open_;
  std::map<RequestId, WriteResult> settled_;
  std::deque<RequestId> settled_order_;
  std::set<RequestId> unreceived_;            // the refusals in settled_ that nobody has seen
  std::optional<WriteResult> older_refusal_;  // the first such refusal that is not in settled_
  std::multiset<RequestId> kept_;
  std::multiset<RequestId> awaited_;           // their outcomes are certain to reach a caller
  std::map<RequestId, std::string> releases_;  // unanswered, with their patterns
  std::map<RequestId, std::pair<Key, bool>> offer_calls_;  // unanswered; true for a withdrawal
  std::set<Key> unsettled_offers_;
  cli::CallScheduler scheduler_;
  AgentRuntime* runtime_ = nullptr;
  RequestId pause_;                       // until it is answered, no held call starts
  std::vector<CommandFailed> unstarted_;  // not reported yet
  LinkStatus link_;
  bool current_ = false;  // it holds all that was committed when it was attached
  bool draining_ = false;
  bool reported_ = false;  // by report_unsettled()
  bool closed_ = false;
};

}  // namespace waggle
