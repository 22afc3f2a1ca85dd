#pragma once

// Runs the application's claim requests, and keeps two promises that the coordinator cannot keep:
//
// - Order. Requests can be lost and repeated, and writes take another path. So a request is sent
//   only after earlier requests and writes on the same keys have been answered. A request for a
//   task also follows all earlier releases and changes of tasks. One for the next task need not
//   wait for reports: it is chained to them with ClaimRequest::after.
// - One holder. The coordinator grants a claim to the whole agent, so callers that share the agent
//   wait for each other here.
//
// OwnClaims does the bookkeeping of what has been sent.

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/claims/own_claims.h"
#include "agent/following/follower.h"
#include "agent/replies.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"

namespace waggle::agent_core {

class ClaimClient final : public Component {
 public:
  ClaimClient(Step& step, SessionLink& link, Follower& follower, Replies& replies, Outbox& outbox);

  [[nodiscard]] OwnClaims& own() { return own_; }
  [[nodiscard]] const OwnClaims& own() const { return own_; }

  void request(const ClaimCommand& command);
  // Ends a take that has no answer yet. Ignores any other request.
  void withdraw(RequestId request);
  void handle(const ClaimResult& result);
  // Repeats whatever HeartbeatAck::waiting shows to have been lost.
  void reconcile_waits(const std::vector<RequestId>& in_line);
  // Releases the matching tasks that no caller has taken.
  void return_prefetched(std::string_view pattern = "~task/*");
  // Starts the requests whose turn has come. Call it before the other components finish.
  void advance();
  // Sends the requests that can be chained to a report. Call it after the writes have been sent.
  void send_chained();
  // True if a request made before write number `call` concerns these keys and has no answer.
  [[nodiscard]] bool precedes(const std::vector<Entry>& entries, std::uint64_t call) const;
  // True if the agent holds one of the write's keys under a later token.
  [[nodiscard]] bool has_stale_token(const Mutation& write) const;

  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void finish() override;
  void on_welcome(const Welcome& welcome) override;
  void on_attached(const Attached& attached) override;
  void on_ended(const Error& error) override;
  void on_rate_limited(RequestId request, Instant retry_at) override {
    own_.come_back(request, retry_at);
  }
  void on_claim_record(const Change& change) override;

 private:
  [[nodiscard]] bool link_is_slow() const { return step_.after_transfers({}) > step_.now(); }

  struct Call {
    ClaimCommand command;
    std::uint64_t number = 0;  // see Step::next_call()
    // The number of the last write that must be answered first. 0: all of earlier processes.
    std::optional<std::uint64_t> after_write;
    Instant wait_until;
    RequestId chained;      // its number in OwnClaims, while the report before it has no answer
    bool overtook = false;  // it was last sent ahead of deferred writes
    bool started = false;   // passed to OwnClaims
    bool waits = false;     // for another holder, so later calls need not wait for this one

    [[nodiscard]] bool takes() const { return command.verb == ClaimVerb::kTake; }
    // True if it asks for any task that matches a glob.
    [[nodiscard]] bool takes_any_task() const;
    [[nodiscard]] bool fetches_batch() const {
      return takes_any_task() && command.count > 1 && command.wait_millis == 0;
    }
  };
  struct Holder {
    FenceToken token;
    std::string caller;
  };
  using Calls = std::list<Call>;

  [[nodiscard]] bool has_room_for(const std::optional<Register>& checkpoint) const;
  [[nodiscard]] std::optional<std::uint64_t> last_write_before(const Call& call) const;
  [[nodiscard]] bool awaits_write(Call& call) const;
  [[nodiscard]] bool may_overtake(const Call& call) const;
  // The last write that the call awaits, if it can be chained to that. Otherwise null.
  [[nodiscard]] const Pending* report_before(const Call& call) const;
  // These return true if they have answered the call.
  [[nodiscard]] bool take_prefetched(Call& call);
  [[nodiscard]] bool refuse_ahead(const Call& call);
  // These return false if the call is over.
  bool start_call(Call& call);
  bool wait_for_caller(Call& call);
  [[nodiscard]] Instant deadline(const Call& call) const;
  // The caller that holds the claim, or null.
  [[nodiscard]] const std::string* holder_of(const std::string& pattern) const;
  void note_timeout(const ClaimCommand& command);
  void refuse(const Call& call, Code code, Reason reason, std::string text);
  void on_take_result(const ClaimResult& result, Instant arrived);
  // True if the result grants one caller the token that another caller has had.
  [[nodiscard]] bool would_share_token(const ClaimResult& result) const;
  [[nodiscard]] bool has_doomed_write(const ClaimResult& result) const;
  void hide_stale_writes(const std::string& pattern, FenceToken token);
  void report(std::vector<Delivery> deliveries);
  // False if another caller has this grant, so that the call must start again.
  bool accept_grant(const Call& call, ClaimDone& done);
  [[nodiscard]] RequestId new_id() { return step_.random().id<RequestId>(); }

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Replies& replies_;
  Outbox& outbox_;
  OwnClaims own_;
  Epoch epoch_;  // of the newest session
  Calls calls_;  // in the order made
  std::multimap<RequestId, Calls::iterator> started_;
  std::map<std::string, Holder> holders_;  // may also list claims that have ended
  bool withheld_take_ = false;             // see Follower::may_repeat_work()
};

}  // namespace waggle::agent_core
