#pragma once

// The claims of one agent: what it asks for, what it holds, and until when it may believe so.
//
//   asked --(result: granted)--> held --(renewed, again and again)--> released, handed over, lost
//      \--(result: place)--> waits --/
//
// What is asked is asked again until it is answered, under the same number. What is held is renewed
// at a third of its time. It is lost when the coordinator says so, in an answer or by the claim's
// record, or when no renewal was answered within its time, counted from when that one was sent:
// then another agent may have it already. Until the agent knows, the coordinator refuses its writes
// by their token.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/claims/prefetched_tasks.h"
#include "agent/claims/task_reports.h"
#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "features/claims/claims.h"
#include "protocol/calls/claims.h"
#include "protocol/event.h"
#include "protocol/writes/mutation.h"

namespace waggle {

class OwnClaims {
 public:
  explicit OwnClaims(Claimant self, std::map<std::string, FenceToken> lost = {})
      : self_(std::move(self)), lost_(std::move(lost)) {}

  // `number`: drawn at random. Errors: kRejected for a shape or a claim that is not held,
  // kOverloaded when too much waits.
  [[nodiscard]] Status ask(const ClaimCommand& command, RequestId number, Instant now);
  // Answers a take at once, if a task was prefetched with the same options.
  [[nodiscard]] std::optional<ClaimDone> take_prefetched(const ClaimCommand& command, Instant now);
  // Releases the prefetched tasks that are due, or match the glob `wanted`.
  void return_prefetched(Instant now, const std::function<RequestId()>& number,
                         std::string_view wanted = {});
  // The checks of ask() that need no state.
  [[nodiscard]] Status check(const ClaimCommand& command) const;
  // The claim is left to expire.
  void stop_renewing(const std::string& pattern, FenceToken token);
  [[nodiscard]] bool is_take(RequestId number) const;
  // True while a claim that was granted too late is being given back.
  [[nodiscard]] bool gives_back(const std::string& pattern) const;
  [[nodiscard]] bool gives_back_task() const;
  // Gives up the take that answers `command`, and returns its number. A grant that has been made
  // is released under `number`.
  [[nodiscard]] RequestId withdraw(RequestId command, RequestId number, Instant now,
                                   std::vector<Delivery>& told);
  // The coordinator's notice that it has revoked a claim.
  [[nodiscard]] std::vector<Delivery> on_revoked(const ClaimResult& notice);
  // What is to be sent now, without its session.
  [[nodiscard]] std::vector<ClaimRequest> to_send(Instant now);
  // That one is not taken before, and is sent again then.
  void come_back(RequestId request, Instant at);
  // A request with `after` is not repeated until this is called. Call it when that write has been
  // answered.
  void unchain(RequestId request, Instant now);
  // The link is up again: all that was asked is sent again.
  void ask_again(Instant now);
  // The coordinator keeps this request for a task in line, so it is not repeated during its wait.
  void stop_repeating(RequestId take);
  // Undoes that for one request, or for all that are not `in_line`.
  void resume_repeating(RequestId take, Instant now);
  void resume_repeating_except(const std::set<RequestId>& in_line, Instant now);
  [[nodiscard]] bool is_abandoned(RequestId take) const { return abandoned_.contains(take); }
  // Makes every planned renewal due.
  void renew_early(Instant now);
  // The coordinator's store has kept the previous epoch only up to that revision.
  [[nodiscard]] std::vector<Delivery> lose_granted_after(Revision kept);
  [[nodiscard]] std::vector<Delivery> on_result(const ClaimResult& result, Instant arrived,
                                                Instant now);
  // True, once, if this is the last answer to a take that was withdrawn or has timed out.
  [[nodiscard]] bool ends_abandoned_take(const ClaimResult& result);
  // Like on_record(), for a grant that no take awaits. The access rules may hide its record.
  [[nodiscard]] std::vector<Delivery> on_unrequested(const ClaimResult& grant, RequestId number,
                                                     Instant now);
  // Use instead of on_result() to release a grant unseen, under `number`, and repeat its take.
  void decline(const ClaimResult& grant, RequestId number, Instant now);
  // Of a claim's key. `number`: for a release of what nobody here asked for any more.
  [[nodiscard]] std::vector<Delivery> on_record(const Change& change, RequestId number,
                                                Instant now);
  // `number` gives one for each renewal.
  template <typename Draw>
  void renew_due(Instant now, const Draw& number) {
    for (auto& [pattern, own] : held_)
      if (!own.leaving && now >= own.renew_at) renew(pattern, own, number(), now);
    for (auto& [pattern, place] : places_)
      if (now >= place.renew_at) renew_place(pattern, place, number(), now);
  }
  // What was not answered in its time, what could not be renewed in its time. `number` as for
  // on_record(), of each that was granted without an answer.
  [[nodiscard]] std::vector<Delivery> tick(Instant now, const std::function<RequestId()>& number);
  // A caller's request does not time out before then, since it or its answer may be under way.
  void time_out_after(Instant at) { transfers_until_ = at; }
  // The agent ends: nothing is held or answered any more.
  [[nodiscard]] std::vector<Delivery> end(const Error& why);
  // Resending only while the link is up.
  [[nodiscard]] Instant next_wake(bool attached) const;

  // The token of the own claim that covers the keys; 0: none does. Of one that was lost it is the
  // old token, so that the write is refused, until the application takes it again or releases it:
  // what it writes it may decide on the belief that it holds the claim. Errors: kRejected for keys
  // of two claims.
  [[nodiscard]] Result<FenceToken> fence_of(const std::vector<Entry>& entries) const;
  // A write that ends a claim with its commit, the report on a task, is on its way, or settled.
  // reports() returns the duration of that claim, 0 if it is none of this agent's.
  std::int64_t reports(const Mutation& mutation, Instant now);
  [[nodiscard]] std::vector<Delivery> reported(const Mutation& mutation, const Outcome& outcome);
  struct Own {
    FenceToken token;
    std::int64_t ttl_millis = 0;
    Revision since;  // its record's version
    bool renews = false;
    bool leaving = false;  // its release or handover is under way
    int reports = 0;       // under way: what becomes of them is told as of every write
    Instant renew_at = Instant::never();
    Instant lasts_until;
    bool keeps_place = false;  // see ClaimCommand
    // Of a task's attempt. The work must also stop while the coordinator cannot say so.
    Instant deadline = Instant::never();
    Instant started{};
    bool prefetched = false;  // and not renewed since
    bool ahead = false;       // see ClaimCommand
    bool announced = false;   // its caller has renewed it
    Revision granted_at{};
  };
  [[nodiscard]] const std::map<std::string, Own>& held() const { return held_; }
  // Nothing that the application asked waits for its answer.
  [[nodiscard]] bool idle() const;

 private:
  struct Asking {
    ClaimRequest request;
    RequestId command;  // 0: of this class itself
    bool renews = false;
    bool keeps_place = false;
    bool waited = false;
    bool standing = false;  // see stop_repeating()
    bool paused = false;    // see unchain()
    std::string trouble;    // why it can't be done at present
    FenceToken granted;     // by its record; an answer of before is of no use any more
    Change record;          // that one
    // In this session; without as many of the first as were answered.
    std::deque<Instant> sent;
    Instant resend_at;
    Instant deadline;
    Millis timeout{};            // the time before `deadline` that is reserved for the answer
    bool grant_expired = false;  // before it arrived
    bool announces = false;      // the start of a task that was taken ahead
  };

  // Of a cancelled task whose work is being stopped.
  struct Place {
    FenceToken token;
    Millis interval;
    Instant renew_at;
  };

  [[nodiscard]] Instant timeout_of(const Asking& asking) const;
  void abandon(RequestId take);
  void keep_place(const std::string& pattern, const Own& own, std::string_view why);
  void give_up_place(const std::string& pattern, FenceToken token);
  void renew_place(const std::string& pattern, Place& place, RequestId number, Instant now);
  void ask_renewal(const std::string& pattern, FenceToken token, Instant deadline, RequestId number,
                   Instant now);
  void lose(const std::string& pattern, const Own& own, std::string why,
            std::vector<Delivery>& told);
  void tell_lost(const std::string& pattern, FenceToken token, std::string why,
                 std::vector<Delivery>& told);
  void renew(const std::string& pattern, Own& own, RequestId number, Instant now);
  // Null: nobody here asks for it any more.
  [[nodiscard]] Asking* asking_for(const Claim& claim);
  // Releases a claim that the application was not told of.
  void give_back(const std::string& pattern, FenceToken token, Instant deadline, RequestId number,
                 Instant now);
  // A release or handover of it is under way.
  [[nodiscard]] bool gives(const std::string& pattern, FenceToken token) const;
  // What was asked to give a claim away is answered by its record too: the answer may be lost.
  void settle_given(const std::string& pattern, FenceToken token, const Record& record,
                    const std::optional<Claim>& now, std::vector<Delivery>& told);
  // `sent`: when what it answers was sent, at the earliest.
  void settle(const Asking& asking, const ClaimResult& result, Instant sent, Instant arrived,
              std::vector<Delivery>& told);

  Claimant self_;
  std::map<RequestId, Asking> asking_;
  std::uint64_t last_order_ = 0;
  std::set<RequestId> giving_back_;  // may also name requests that are over
  std::set<RequestId> abandoned_;    // takes that may still be granted
  FenceToken last_handover_;         // of the newest notice; the coordinator repeats them
  std::map<std::string, Own> held_;
  std::map<std::string, FenceToken> lost_;
  std::map<std::string, Place> places_;
  PrefetchedTasks prefetched_;
  Instant transfers_until_;
  TaskReports reports_;
};

}  // namespace waggle
