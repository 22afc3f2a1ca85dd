#pragma once

// Gives an AgentExecutor a request-response interface: each call gets exactly one reply, whose
// body is its result. A failed result has "ok":false, "code" and "text". Not thread-safe.

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "ops/executor/agent_executor.h"
#include "ops/presence/dropped_calls.h"

namespace waggle::cli {

// A reply without its event envelope.
[[nodiscard]] Json result_json(const Reply& reply);
[[nodiscard]] Json failure_json(const Error& error);
[[nodiscard]] Reply failure_reply(const Error& error);
[[nodiscard]] bool is_failure(const Json& result);
// The call that gives a granted claim back.
[[nodiscard]] Json release_call(const Arguments& grant);

class CallQueue {
 public:
  using CallId = std::uint64_t;
  struct Options {
    OutcomeFilter filter{};  // if it returns true for the outcome of a write, the body is null
    // If the queue is paused then, the call fails without having run.
    Instant start_by = Instant::never();
    bool urgent = false;           // it passes the calls that wait for room
    std::shared_ptr<void> kept{};  // until the call has ended, also if it is abandoned
  };

  // Beyond `bytes_max` of calls that have not started, a new call fails with kOverloaded.
  explicit CallQueue(AgentExecutor& executor, std::size_t bytes_max = std::size_t{512} << 20)
      : executor_(executor), bytes_max_(bytes_max) {}

  // Calls start in order, and their ids are consecutive. An invalid one fails in its turn.
  CallId add(Result<Request> request, ReplyHandler on_reply, Options options);
  CallId add(Result<Request> request, ReplyHandler on_reply) {
    return add(std::move(request), std::move(on_reply), Options());
  }
  // The owner drops this call instead of adding it; see DroppedCalls.
  void note_dropped(const Result<Request>& call) { dropped_.add(call, last_id_); }
  // The same for the calls that the owner's own queue has dropped before this position.
  void note_dropped(DroppedCalls& calls, DroppedCalls::Position before);
  // Starts as many calls as the executor has room for. Call it after add() and after each poll.
  void start();
  // No call starts while there is a reason, which is the error of those that wait too long.
  void set_paused(std::optional<Error> reason) { paused_ = std::move(reason); }
  // AgentExecutor::note_received(), in order with the calls that have not started.
  void note_received(ReceivedCommand command);
  // In interval mode, the writes among these calls start a sync instead of waiting for one.
  void expedite(const std::vector<CallId>& ids);
  // Discards the result. A wait for a claim, task or message ends, and a claim that it has obtained
  // is released. Any other call still runs, unless the queue is paused before it, but what it reads
  // does not count as received.
  void abandon(CallId id);
  // The same for a result that has arrived but was never passed on.
  void discard(const Json& result, const std::string& caller = {});
  // Abandons the requests for claims and tasks, also future ones, which fail with kUnavailable.
  void end_waits();
  // Closes the executor and fails every call that has no result. With a data directory, the writes
  // that have not started are stored first.
  AgentExit close();

  [[nodiscard]] CallId last_id() const { return last_id_; }
  // Every write up to this call is in the outbox or has its result.
  [[nodiscard]] CallId queued_through();
  [[nodiscard]] std::size_t size() const { return calls_.size(); }
  [[nodiscard]] bool has_waiting_call() const { return !waiting_.empty(); }
  // True while a call that changes keys may be unanswered, or an unwanted claim may be held.
  [[nodiscard]] bool writing() const {
    return open_writes_ > 0 || !waiting_.empty() || !unwanted_claims_.empty();
  }

 private:
  using Claimed = std::pair<std::string, std::string>;  // pattern and caller
  struct Call {
    ReplyHandler on_reply;  // empty once abandoned
    OutcomeFilter filter{};
    std::shared_ptr<void> kept{};
    Json new_ids{};       // generated task or proposal id
    RequestId request{};  // the executor's; 0 until it is submitted
    bool is_write = false;
    bool changes_keys = false;  // counts in open_writes_
    bool queued = false;        // a write that has reached the outbox
    bool urgent = false;
    std::shared_ptr<std::atomic<bool>> abandoned{};  // ends the wait for a round
  };

  struct Waiting {
    CallId id;
    Result<Request> request;
    std::size_t bytes;
    Instant start_by;
    ReceivedCommand received_after{};
  };

  void start(Waiting waiting);
  void drop(Waiting& waiting, const Error& error);
  Status submit(CallId id, Request request);
  void on_reply(CallId id, const Reply& reply);
  void finish(CallId id, Reply reply);
  // False if the caller has been given this claim before.
  bool note_grant(const std::string& caller, const Arguments& grant, bool wanted);
  void release_unwanted_claims();

  AgentExecutor& executor_;
  const std::size_t bytes_max_;
  CallId last_id_ = 0;
  CallId queued_through_ = 0;
  std::unordered_map<CallId, Call> calls_;
  std::deque<Waiting> waiting_;
  std::size_t waiting_bytes_ = 0;
  DroppedCalls dropped_;
  std::optional<Error> paused_;
  std::map<CallId, Claimed> claiming_;
  std::map<Claimed, Json> unwanted_claims_;  // the calls that release what abandoned calls got
  std::size_t open_writes_ = 0;
  bool flush_wanted_ = false;
  bool takes_claims_ = true;
};

}  // namespace waggle::cli
