#pragma once

// An agent that this process runs for an HTTP caller. It lives while requests use it, and for its
// time to live after the last one. Thread-safe, and no method blocks. Callbacks run on the thread
// of the MemberHost and must not block.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "gateway/http/api/caller.h"
#include "gateway/http/members/call_batch.h"
#include "gateway/http/members/event_log.h"
#include "gateway/http/members/lost_writes.h"
#include "ops/executor/observed.h"
#include "protocol/sessions/resumption.h"
#include "runtime/io/polling/wake_signal.h"

namespace waggle::gateway::http {

class CallSequence;
class MemberAgent;
class MemberServices;

struct MemberOptions {
  std::string id{};  // empty: the token's name, or a generated one
  Millis ttl{30'000};
  bool observer = false;
  bool answers_state_requests = false;
  bool exact_id = false;          // fail if the id is in use; implied if it names an instance
  bool follows_proposals = true;  // report the open proposals that await its vote
  bool explicit_tokens = false;   // see AgentOptions
  // It takes batches of numbered calls, and only new requests keep it alive.
  bool sequenced = false;
  bool expected_to_leave = false;  // otherwise expiry counts as a loss only if it holds a task
  // Of an earlier membership, by pattern. Writes under them are refused.
  std::map<std::string, FenceToken> lost_claims{};
  std::vector<AcknowledgedWrite> acknowledged{};  // in earlier memberships
  bool rejoins = false;                           // it continues an earlier membership
  Resumption resumes{};                           // see AgentOptions
  Incarnation process{};
  Incarnation run{};           // see SessionOptions
  bool assigned_name = false;  // the same
  // If set, it gets the events instead of the member's log.
  std::function<void(const Json&)> on_event{};
};

class Member {
 public:
  using CallId = std::uint64_t;
  using ResultHandler = std::function<void(Json)>;

  // `wake` asks the host to call step().
  Member(const Caller& caller, AgentId agent, MemberOptions options, std::function<void()> wake);
  ~Member();

  [[nodiscard]] const std::string& secret() const { return secret_; }
  [[nodiscard]] const AgentId& agent() const { return agent_; }
  [[nodiscard]] SwarmId swarm() const { return SwarmId(client_.swarm); }
  [[nodiscard]] const IdentityPtr& who() const { return who_; }
  [[nodiscard]] const MemberOptions& options() const { return options_; }
  [[nodiscard]] CopyStamp copy_stamp() const;
  [[nodiscard]] ClientMemory& memory() const { return memory_; }
  // True if the caller has the token that opened it.
  [[nodiscard]] bool belongs_to(const Caller& caller) const;

  struct State {
    bool joined = false;
    Cursor joined_at{};
    bool connected = false;
    Error offline_reason{Code::kUnavailable, "no coordinator answers"};
    std::optional<Error> ending{};  // why it is ending or has ended
    bool ended = false;             // it has left the swarm
  };
  [[nodiscard]] State state() const;
  [[nodiscard]] bool alive() const { return !state().ending; }

  // Renews the member. Unless it is sequenced, it does not expire until the result is destroyed,
  // which must happen before the member is. Meanwhile `changed` is notified of each event and each
  // change of state().
  [[nodiscard]] std::shared_ptr<void> hold(WakeSignal* changed = nullptr);
  void renew() { (void)hold(); }
  // Replaces the time to live, and renews the member.
  void set_ttl(Millis ttl);
  // The client's event stream is open until the result is destroyed. If it was the last one, the
  // client then counts as disconnected until its next request.
  [[nodiscard]] std::shared_ptr<void> open_stream();
  void note_request();
  // Makes the member end as if it had expired, unless its client returns first. Returns true if the
  // member is ending, or will be unless that happens.
  [[nodiscard]] bool expire_if_disconnected();
  // Finishes pending writes, leaves the swarm and releases all claims.
  void close(Error why = {Code::kStale, "the membership was closed"});
  // Closes it at its client's request.
  void leave();

  // The reply is one of a CallQueue. Calls start in order. While the member is disconnected, a call
  // waits for the caller's timeout and then fails with kUnavailable without having run. A call
  // that is refused at once gets its result before this returns.
  // What it has read counts only once it is passed to note_received().
  CallId call(MemberCall call, const ReplyHandler& on_reply);
  // The result is a failure, or has the fields "accepted" and "state_requests" of CallsAccepted.
  void submit(CallBatch batch, const ResultHandler& on_result);
  // Discards the result. The call may still run, but a claim that it obtains is released.
  void abandon(CallId id);
  // Answers the event "state_request".
  void answer(StateAnswer answer, const ResultHandler& on_result);
  // Takes the received_reads() of a call, or the changes of an event, that the application got.
  void note_received(ReceivedCommand command);

  [[nodiscard]] EventLog& events() { return events_; }
  // Calls EventLog::begin_reading(), and wakes the previous reader.
  [[nodiscard]] std::uint64_t replace_reader();

  // For the host's thread.
  // Wakes the readers of events().
  void notify();
  void postpone_expiry(Millis time);
  [[nodiscard]] bool is_due(Instant now) const;
  // Returns false when it is time for finish().
  [[nodiscard]] bool step(MemberServices& services, Instant now);
  void finish();

 private:
  using Task = std::function<void(MemberAgent&)>;

  void post(Task task, const ResultHandler& on_refusal = {});
  void start(MemberServices& services);
  void run_tasks();
  void begin_leaving(Instant now);
  void on_event(const Json& event);
  void update_state(const std::function<void(State&)>& change);
  [[nodiscard]] bool has_expired(Instant now) const;

  const std::string secret_;
  const AgentId agent_;
  const IdentityPtr who_;
  const ClientOptions client_;
  CopyStamps& stamps_;
  ClientMemory& memory_;
  const MemberOptions options_;
  const std::function<void()> wake_;
  EventLog events_;
  std::atomic<Millis> ttl_;
  std::atomic<CallId> last_call_ = 0;

  // Only the host's thread uses these.
  std::unique_ptr<MemberAgent> running_;
  std::unique_ptr<CallSequence> sequence_;  // exists while running_ does
  std::optional<Instant> finish_by_;
  std::atomic<bool> said_goodbye_ = false;
  bool expired_ = false;

  mutable Mutex mutex_;
  State state_ WAGGLE_GUARDED_BY(mutex_);
  std::vector<Task> tasks_ WAGGLE_GUARDED_BY(mutex_);
  std::multiset<WakeSignal*> holders_ WAGGLE_GUARDED_BY(mutex_);  // may contain null
  Instant expires_ WAGGLE_GUARDED_BY(mutex_);
  std::size_t streams_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::optional<Instant> disconnected_at_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
