#pragma once

// Grants, renews, hands over and ends claims: leases on key patterns, with fencing tokens. Each
// claim is stored as a record under "~claim/".

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/claims/finished_requests.h"
#include "coordinator/presence/presence_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "features/claims/claims.h"
#include "features/tasks/waiting_workers.h"
#include "protocol/messages/claims.h"

namespace waggle::coord {

// A worker holds a task by claiming its key. This interface lets TaskAssignment take part in those
// claims without ClaimService depending on it.
class ClaimDelegate {
 public:
  virtual ~ClaimDelegate() = default;
  [[nodiscard]] virtual ClaimResult take(const Session& session, const ClaimRequest& request) = 0;
  virtual void on_claim_renewed(const Claim& claim) = 0;
  // May append to `changes`, which are committed atomically with the end of the claim. `failure` is
  // empty if the holder gave the claim up voluntarily.
  virtual void on_claim_ending(const Claim& claim, const std::string& failure,
                               std::vector<Change>& changes) = 0;
  // May commit.
  virtual void on_claim_handed_over(const Claim& claim) = 0;
  // The holder no longer has the claim: it ended or was handed over.
  virtual void on_claim_dropped(const Claim& claim) = 0;
  [[nodiscard]] virtual WaitingWorkers& waiters() = 0;
  virtual void serve_waiters() = 0;
};

[[nodiscard]] ClaimResult claim_refusal(Code code, Reason reason, std::string text);
// The claim that a request asks for, without a token.
[[nodiscard]] Claim requested_claim(const Session& session, const ClaimRequest& request);

class ClaimService final : public SwarmService {
 public:
  ClaimService(StepContext& step, Ledger& ledger, AccessControl& access,
               const PresenceService& presence)
      : step_(step), ledger_(ledger), access_(access), presence_(presence) {}

  // These two must be called before any other method.
  void set_delegate(ClaimDelegate& delegate) { delegate_ = &delegate; }
  void set_release_observer(std::function<void(const Claim&)> observer) {
    on_release_ = std::move(observer);
  }
  [[nodiscard]] const Claims& table() const { return table_; }

  // Sends the answer, and also returns it if it is a refusal.
  Status on_request(const Session& session, const ClaimRequest& request);
  void on_key_revoked(const Identity& who);

  // Commits the claims of one request and starts their leases. Returns the grant of the first.
  // The claims are moved from. Without a checkpoint, the stored one is kept.
  [[nodiscard]] ClaimResult grant(std::span<Claim> claims,
                                  const std::optional<Register>& checkpoint = {});
  // Restarts the lease of a claim that is already held.
  [[nodiscard]] ClaimResult extend(const Claim& claim);
  // Shortens the first lease of a waiter, which may have died, until it renews the claim.
  void await_renewal(const std::string& pattern, std::int64_t ttl_millis);
  // Ends a held claim as if it had expired, and tells its holder why.
  void revoke(const std::string& pattern, const char* why);
  // Ends the claim on a cancelled task and tells its holder; the caller commits the change. With
  // `until_stopped` it remains as a stopping claim.
  [[nodiscard]] Change cancel(Claim claim, bool until_stopped);
  // Ends a stopping claim.
  void end_stopped(const Claim& claim);
  // The change that ends the claim's record, but leaves its checkpoint for the next holder.
  [[nodiscard]] Change ended_record(const Claim& claim, const char* why,
                                    const std::optional<Register>& checkpoint = {});
  // Forgets a claim whose end the caller commits.
  void drop(const Claim& claim);
  // Its holder is done with the claim, so a late repeat of its request must not take another.
  void note_returned(const Claim& claim) { finished_.note_returned(claim); }
  void notify_waiter(const WaitingClaim& waiting, ClaimResult result);

  void restore() override;
  Instant next_wake() const override;
  void tick() override;
  void on_stall(Millis duration) override;
  void on_session_opened(const Session& session) override;
  void on_session_ended(const Session& ended, const Session* successor) override;
  void on_withdrawn(const Session& session, RequestId request) override;
  void check_invariants() const override { table_.check_invariants(); }

 private:
  enum class ClaimEnd { kReleased, kLeft, kLost, kRevoked };

  [[nodiscard]] ClaimResult decide(const Session& session, const ClaimRequest& request);
  [[nodiscard]] std::optional<Outcome> check_room(const Session& session,
                                                  const ClaimRequest& request);
  // Returns the reason if the access rules deny the request. `held` is the claim of that name.
  [[nodiscard]] std::optional<std::string> check_access(const Session& session,
                                                        const ClaimRequest& request,
                                                        const Claim* held);
  [[nodiscard]] ClaimResult take(const Session& session, const ClaimRequest& request);
  [[nodiscard]] ClaimResult not_held(const Session& session, const ClaimRequest& request) const;
  [[nodiscard]] ClaimResult renew(Claim renewed, const ClaimRequest& request);
  [[nodiscard]] ClaimResult hand_over(Claim renewed, const Session& session,
                                      const ClaimRequest& request);
  [[nodiscard]] std::string describe_obstacle(const Claim& held, const Claim& wanted) const;
  [[nodiscard]] Change held_record(const Claim& claim, const std::optional<Register>& checkpoint);
  void commit_with_parts(std::vector<Change> changes, const std::vector<Claim>& parts,
                         const std::function<Change(const Claim&)>& change_of);
  [[nodiscard]] ClaimResult grant_result(const Claim& claim) const;
  void end(const Claim& claim, ClaimEnd how, const char* why,
           const std::optional<Register>& checkpoint = {});
  void notify_holder(const Claim& claim, const char* why);
  // Announces the claims that were handed to a member that may not read their records.
  void notify_recipient(const Session& member, FenceToken from = {});
  // Keeps a task held for a short time if its holder's successor may have the report in its outbox.
  // Returns false if that does not apply.
  [[nodiscard]] bool await_queued_report(const Claim& claim, const Session& successor);
  void end_expired();
  void serve_waiters();
  void serve_claim_waiters();

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  const PresenceService& presence_;
  ClaimDelegate* delegate_ = nullptr;
  std::function<void(const Claim&)> on_release_;  // called before the commit
  Claims table_;
  std::map<FenceToken, std::uint64_t> checkpoint_order_;  // the newest ClaimRequest::order
  FinishedRequests finished_;
};

}  // namespace waggle::coord
