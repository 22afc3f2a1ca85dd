#include "coordinator/services/claimants.h"

#include <algorithm>
#include <cstddef>

#include "base/glob.h"
#include "features/claims/limits.h"
#include "protocol/work_keys.h"

namespace waggle::coord {
namespace {

constexpr Millis kClaimantKept{8'000};
constexpr Millis kClaimantScanInterval{4'000};
constexpr std::size_t kMaxClaimants = 2 * limits::kClaims;
constexpr std::size_t kMaxDemands = 8;  // per claimant

}  // namespace

void Claimants::on_request(const Session& session, const ClaimRequest& request) {
  const Claimant claimant{session.agent, session.process};
  if (notes_.size() >= kMaxClaimants && !notes_.contains(claimant)) return;
  ClaimantNotes& notes = notes_[claimant];
  notes.asked = notes.active = step_.now();
  notes.lost.reset();
  notes.attended = notes.attended || request.attended;
  if (request.verb != ClaimVerb::kTake || !check_claim_pattern(request.pattern) ||
      !session.rights->covers(Act::kClaim, request.pattern))
    return;
  notes.enclosing = request.token;
  if (!is_task_key(request.pattern)) return;
  // A worker that picks its tasks by id may pick any.
  TaskDemand demand{is_plain_key(request.pattern) ? std::string(kTaskKeys) + '*' : request.pattern,
                    request.can};
  if (std::ranges::count(notes.demands, demand) > 0) return;
  if (notes.demands.size() == kMaxDemands) notes.demands.erase(notes.demands.begin());
  notes.demands.push_back(std::move(demand));
}

void Claimants::on_connection_lost(const Session& session) {
  const auto found = notes_.find({session.agent, session.process});
  if (found != notes_.end()) found->second.lost = step_.now();
}

const ClaimantNotes* Claimants::find(const Claimant& claimant) const {
  const auto found = notes_.find(claimant);
  return found == notes_.end() ? nullptr : &found->second;
}

void Claimants::sweep() {
  if (notes_.empty() || step_.now() < next_scan_) return;
  next_scan_ = step_.now() + kClaimantScanInterval;
  for (const Claim* claim : claims_.all())
    if (const auto found = notes_.find(claim->holder); found != notes_.end())
      found->second.active = step_.now();
  std::erase_if(
      notes_, [&](const auto& entry) { return step_.now() - entry.second.active > kClaimantKept; });
}

}  // namespace waggle::coord
