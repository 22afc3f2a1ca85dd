#pragma once

// The agent behind a Member. Only the thread of the MemberHost uses it.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "gateway/http/client_memory.h"
#include "gateway/http/members/member.h"
#include "gateway/http/members/member_services.h"
#include "gateway/http/members/proposal_notices.h"
#include "ops/executor/call_queue.h"
#include "protocol/calls/resume.h"

namespace waggle::gateway::http {

class MemberAgent {
 public:
  using CallId = Member::CallId;
  struct Hooks {
    std::function<void()> wake;  // called from any thread when poll() has work
    std::function<void(const Json&)> on_event;
    std::function<bool()> is_backlogged;
    std::function<bool()> pauses_direct_calls;
    std::function<std::uint64_t()> last_event_id;
    std::function<void(const ResumeChanged&)> on_resume_changed;
  };

  [[nodiscard]] static Result<std::unique_ptr<MemberAgent>> open(const Member& member,
                                                                 const ClientOptions& client,
                                                                 MemberServices& services,
                                                                 Hooks hooks);

  // See Member for these.
  void call(CallId id, MemberCall call, ReplyHandler on_reply);
  void abandon(CallId id);
  [[nodiscard]] Status answer(StateAnswer answer);
  void note_received(ReceivedCommand command) { calls_->note_received(std::move(command)); }

  // abandon() for a call that has no result yet. Ignores any other.
  void withdraw(CallId id);
  // What give_back() needs of a result. Null unless it grants a claim.
  [[nodiscard]] static Json grant_in(const Json& result);
  // Releases the claim at the next poll() or call().
  void give_back(const Json& grant) { calls_->discard(grant); }
  // Renews the claim once, and ignores the result.
  void renew(const Json& grant);
  // See ResumeCommand::confirmed. If the agent is overloaded, the next confirmation includes this.
  void confirm_resume(std::uint64_t number) {
    (void)executor_->runtime().post(ResumeCommand{.confirmed = number});
  }

  void poll();
  // Abandons the waits for claims and tasks, which then fail with kUnavailable.
  void end_waits() { calls_->end_waits(); }
  // Leaves the swarm, and gives every open call its result.
  void close(Parting parting);

  [[nodiscard]] bool has_room_for_stored_write() const { return stored_writes_.may_grow(); }
  [[nodiscard]] bool holds_task();
  [[nodiscard]] Cursor cursor();
  // True if a state request among the events up to this id is still open.
  [[nodiscard]] bool awaits_answer(std::uint64_t event_id) const;
  // The open state requests that may be stuck behind a large event, in the form of polled events.
  [[nodiscard]] Json::Array overdue_state_requests() const;
  [[nodiscard]] bool joined() const { return joined_; }
  [[nodiscard]] bool connected() const { return joined_ && attached_; }
  [[nodiscard]] const std::optional<Error>& offline_reason() const { return offline_reason_; }
  [[nodiscard]] const std::optional<Error>& failure() const { return executor_->failure(); }
  // True while a call waits for a connection. poll() must then be called regularly.
  [[nodiscard]] bool has_waiting_call() const { return !connected() && calls_->has_waiting_call(); }
  [[nodiscard]] bool writing() const { return calls_->writing(); }

 private:
  struct AskedRound {
    RoundId round;
    Instant deadline;
    std::uint64_t event_id;
    Json event;
    Instant asked_at;
  };

  MemberAgent(const Member& member, Millis timeout, Hooks hooks);

  void start_calls();
  // Reports `reply`, unless the lookup finds that its task or proposal does not exist.
  void look_up(CallId id, Json lookup, Reply reply, ReplyHandler report);
  void remember_grant(CallId id, const Json& result);
  void on_event(const Json& event);
  void on_delivery(const Delivery& delivery);
  void on_state_request(const StateRequested& request);

  const AgentId agent_;
  const Millis timeout_;
  const Hooks hooks_;
  ProposalNotices proposals_;
  ClientMemory::Charge stored_writes_;
  ClientMemory::Charge other_calls_;
  std::unique_ptr<AgentExecutor> executor_;
  std::optional<CallQueue> calls_;
  std::map<CallId, CallQueue::CallId> open_;
  std::map<CallId, Json> recent_grants_;        // a grant can cross the abandonment of its call
  std::map<std::uint64_t, AskedRound> rounds_;  // by request id
  std::uint64_t last_request_ = 0;
  std::optional<Error> offline_reason_;
  bool has_state_ = false;
  bool joined_ = false;
  bool attached_ = false;
};

}  // namespace waggle::gateway::http
