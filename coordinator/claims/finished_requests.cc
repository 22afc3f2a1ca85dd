#include "coordinator/claims/finished_requests.h"

#include <cstddef>

#include "features/claims/limits.h"

namespace waggle::coord {
namespace {

constexpr Millis kEndedWaitKept{15'000};
constexpr std::size_t kReturnedClaimsKept = 1'024;

}  // namespace

void FinishedRequests::note_timeout(const Claimant& claimant, const ClaimResult& result,
                                    Instant now) {
  while (!ended_waits_.empty() &&
         (ended_waits_.size() >= limits::kClaimsWaiting || now >= ended_waits_.front().forget_at))
    ended_waits_.pop_front();
  ended_waits_.push_back({claimant, result, now + kEndedWaitKept});
}

// An agent returns a grant that it does not expect, but a client has stopped listening.
void FinishedRequests::note_returned(const Claim& claim) {
  const TakeId take{claim.holder.process, claim.asked};
  if (claim.of_session || !claim.asked || !returned_.insert(take).second) return;
  returned_order_.push_back(take);
  if (returned_order_.size() <= kReturnedClaimsKept) return;
  returned_.erase(returned_order_.front());
  returned_order_.pop_front();
}

std::optional<ClaimResult> FinishedRequests::answer_repeat(const Claimant& claimant,
                                                           const ClaimRequest& request,
                                                           Instant now) const {
  if (request.wait_millis > 0)
    for (const EndedWait& ended : ended_waits_)
      if (ended.result.request == request.request && now < ended.forget_at &&
          ended.claimant == claimant)
        return ended.result;
  if (!returned_.contains({claimant.process, request.request})) return std::nullopt;
  ClaimResult refusal;
  refusal.code = Code::kConflict;
  refusal.text = "this request was already granted, and its claim has been returned";
  return refusal;
}

}  // namespace waggle::coord
