#include "coordinator/claims/claimants.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "base/glob.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "features/tasks/waiting_workers.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/session.h"

namespace waggle::coord {
namespace {

constexpr Millis kClaimantKept{8'000};
constexpr Millis kPollingWorkerKept{60'000};
constexpr Millis kRenewalBurst{1'000};
constexpr Millis kFrequentRenewal{5'000};
constexpr Millis kClaimantScanInterval{4'000};
constexpr Millis kHolderProbeInterval{500};
constexpr std::size_t kMaxClaimants = 2 * limits::kClaims + limits::kWaitingWorkers;
constexpr std::size_t kMaxDemands = 8;  // per claimant

}  // namespace

bool TaskDemand::can_do(const std::set<std::string>& needs) const {
  const auto has = [this](const std::string& need) { return std::ranges::count(can, need) > 0; };
  return std::ranges::all_of(needs, has);
}

bool TaskDemand::suits(std::string_view id, const std::set<std::string>& needs) const {
  return can_do(needs) && glob_match(pattern.substr(kTaskKeys.size()), id);
}

void Claimants::on_request(const Session& session, const ClaimRequest& request) {
  if (request.verb == ClaimVerb::kRenew) note_renewal(request.token);
  const Claimant claimant{session.holder_id(), session.process};
  if (notes_.size() >= kMaxClaimants && !notes_.contains(claimant)) return;
  ClaimantNotes& notes = notes_[claimant];
  notes.asked = notes.active = step_.now();
  if (is_task_key(request.pattern)) notes.worked = step_.now();
  notes.lost.reset();
  notes.draining = notes.draining || request.draining;
  notes.attended = notes.attended || request.attended;
  if (request.verb != ClaimVerb::kTake || !check_claim_pattern(request.pattern) ||
      (is_task_key(request.pattern) && !session.rights->covers(Act::kClaim, request.pattern)))
    return;
  notes.enclosing = request.token;
  if (!is_task_key(request.pattern)) return;
  notes.label = request.label;
  notes.draining = false;
  // A worker that picks its tasks by id may pick any, unless it still waits for one.
  const bool picks = is_plain_key(request.pattern) && request.wait_millis <= 0;
  TaskDemand demand{picks ? std::string(kTaskKeys) + '*' : request.pattern, request.can};
  if (std::ranges::count(notes.demands, demand) > 0) return;
  if (notes.demands.size() == kMaxDemands) notes.demands.erase(notes.demands.begin());
  notes.demands.push_back(std::move(demand));
}

void Claimants::note_renewal(FenceToken token) {
  const Claim* claim = claims_.of_token(token);
  const auto found = claim != nullptr ? notes_.find(claim->holder) : notes_.end();
  if (found == notes_.end()) return;
  ClaimantNotes& notes = found->second;
  // Renewals in a burst are those of several claims, and say nothing about the rhythm.
  if (notes.renewed && step_.now() - *notes.renewed > kRenewalBurst)
    notes.renews_often = step_.now() - *notes.renewed < kFrequentRenewal;
  notes.renewed = step_.now();
}

void Claimants::on_connection_lost(const Session& session) {
  const auto found = notes_.find({session.holder_id(), session.process});
  if (found != notes_.end()) found->second.lost = session.heard;
}

void Claimants::probe_holders() {
  if (step_.now() < next_probe_) return;
  next_probe_ = step_.now() + kHolderProbeInterval;
  std::set<Claimant> holders;
  for (const Claim* claim : claims_.all()) {
    const ClaimantNotes* notes = find(claim->holder);
    if (claim->of_session || (notes != nullptr && notes->attended)) holders.insert(claim->holder);
  }
  probe(holders);
}

// A peer ignores a message that does not name their session.
void Claimants::probe(const std::set<Claimant>& holders) {
  for (const Claimant& holder : holders)
    for (const Session* session :
         step_.sessions().of_claimant(swarm_, holder.agent, holder.process))
      step_.send(session->peer, make_message(HeartbeatAck{}));
}

const ClaimantNotes* Claimants::find(const Claimant& claimant) const {
  const auto found = notes_.find(claimant);
  return found == notes_.end() ? nullptr : &found->second;
}

bool Claimants::is_attended(const Claimant& claimant) const {
  const ClaimantNotes* notes = find(claimant);
  return notes != nullptr && notes->attended;
}

Instant Claimants::last_worked(const Claimant& claimant, const ClaimantNotes& notes) const {
  const Session* session = step_.sessions().of_process(swarm_, claimant.agent, claimant.process);
  const bool waits = session != nullptr && session->waits && !session->waits->requests.empty();
  return waits ? session->heard : notes.worked;
}

bool Claimants::is_gone(const Claimant& claimant, const ClaimantNotes& notes) const {
  if (is_client_agent(claimant.agent)) return notes.attended && notes.lost;
  return step_.sessions().of_process(swarm_, claimant.agent, claimant.process) == nullptr;
}

void Claimants::sweep() {
  if (notes_.empty() || step_.now() < next_scan_) return;
  next_scan_ = step_.now() + kClaimantScanInterval;
  // Once the session of a silent client has expired, it is too late to tell whether it crashed.
  std::set<Claimant> silent;
  for (const Claim* claim : claims_.all()) {
    const auto found = notes_.find(claim->holder);
    if (found == notes_.end()) continue;
    ClaimantNotes& notes = found->second;
    notes.active = step_.now();
    if (is_task_key(claim->pattern)) notes.worked = step_.now();
    for (TaskDemand& demand : notes.demands)
      if (demand.pattern == claim->pattern) demand.pattern = std::string(kTaskKeys) + '*';
    if (notes.attended && step_.now() - notes.asked > kClaimantScanInterval)
      silent.insert(claim->holder);
  }
  probe(silent);
  for (auto entry = notes_.begin(); entry != notes_.end();) {
    auto& [claimant, notes] = *entry;
    const bool may_poll = !notes.attended && !notes.demands.empty();
    const auto is_stale = [&] {
      return step_.now() - notes.active > (may_poll ? kPollingWorkerKept : kClaimantKept);
    };
    if (may_poll && is_stale() && !is_client_agent(claimant.agent) && !is_gone(claimant, notes))
      notes.active = step_.now();
    entry = is_stale() ? notes_.erase(entry) : std::next(entry);
  }
}

}  // namespace waggle::coord
