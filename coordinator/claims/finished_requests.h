#pragma once

// Remembers finished requests to take a claim, so that a late repeat does not get a claim that its
// sender no longer expects. A repeat does not outlive its session, so nothing here is stored.

#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "features/claims/claims.h"
#include "protocol/messages/claims.h"

namespace waggle::coord {

class FinishedRequests {
 public:
  // Records a wait that has timed out, so that a retry gets the same answer.
  void note_timeout(const Claimant& claimant, const ClaimResult& result, Instant now);
  // The holder is done with the claim.
  void note_returned(const Claim& claim);
  // Returns the answer if the request repeats a finished one.
  [[nodiscard]] std::optional<ClaimResult> answer_repeat(const Claimant& claimant,
                                                         const ClaimRequest& request,
                                                         Instant now) const;

 private:
  using TakeId = std::pair<Incarnation, RequestId>;
  struct EndedWait {
    Claimant claimant;
    ClaimResult result;
    Instant forget_at;
  };

  std::deque<EndedWait> ended_waits_;  // the oldest first
  std::set<TakeId> returned_;
  std::deque<TakeId> returned_order_;
};

}  // namespace waggle::coord
