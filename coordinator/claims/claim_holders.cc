// Follows the holders of claims through restarts, reconnects, departures and revoked keys.

#include <algorithm>
#include <cstdint>
#include <utility>

#include "coordinator/claims/claim_service.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_list.h"
#include "features/tasks/limits.h"
#include "protocol/sessions/token_identity.h"

namespace waggle::coord {
namespace {

bool is_revoked(const std::string& key, const CoordinatorOptions& options) {
  const auto& valid = key.starts_with(kTokenIdentityPrefix) ? options.tokens : options.keys;
  return !key.empty() && valid && !valid->contains(key);
}

// A task that was prefetched for the application, or whose grant never reached it.
bool is_undelivered_task(const Claim& claim, const Resumption& resumes) {
  return is_task_key(claim.pattern) && resumes.previous &&
         claim.holder.process == resumes.previous &&
         !std::ranges::binary_search(resumes.tasks, claim.token);
}

}  // namespace

// The downtime is unknown, so every lease restarts in full. A claim still ends early if its agent
// does not reconnect, and at once if its key was revoked.
void ClaimService::restore() {
  std::vector<Claim> claims;
  std::map<std::string, std::vector<std::string>> listed_paths;
  for (const Key& key : ledger_.state().keys_after(kClaimKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    if (!record->live()) continue;
    std::optional<Claim> claim = claim_of(key, *record);
    if (!claim) claim = stopping_claim_of(key, *record);
    if (!claim) {
      if (!record->metadata.contains("ended")) step_.count("claims_unreadable");
    } else if (claim->part_of.empty()) {
      claims.push_back(*std::move(claim));
    } else {
      listed_paths[claim->part_of].push_back(claim->extent().front());
    }
  }
  for (Claim& claim : claims) {
    const std::string& pattern = claim.pattern;
    if (is_path_list(pattern)) claim.paths = std::move(listed_paths[pattern]);
    if (table_.overlapping(claim) != nullptr) {
      step_.count("claims_unreadable");
      continue;
    }
    table_.hold(claim, step_.now() + Millis{claim.ttl_millis});
    const std::int64_t missed =
        step_.options().beat.failed() + step_.policy(pattern).claim_grace_millis;
    if (claim.of_session && missed < claim.ttl_millis)
      table_.ends_at(pattern, step_.now() + Millis{missed}, true);
    if (is_revoked(claim.key, step_.options())) table_.ends_at(pattern, step_.now(), true);
  }
}

bool ClaimService::await_queued_report(const Claim& claim, const Session& successor) {
  if (!is_task_key(claim.pattern) ||
      std::ranges::count(successor.resumed, claim.holder.process) == 0)
    return false;
  const Instant end = step_.now() + Millis{limits::kQueuedReportMillis};
  table_.ends_at(claim.pattern, std::min(end, table_.end_of(claim.pattern)), true);
  return true;
}

// A process that reconnects gets its full leases back. Claims of the agent's earlier processes end.
void ClaimService::on_session_opened(const Session& session) {
  if (!session.process) return;
  notify_recipient(session);
  std::vector<Claim> superseded;
  for (const Claim* claim : table_.held_by(session.holder_id())) {
    if (!claim->of_session) {
      if (is_undelivered_task(*claim, session.resumes)) superseded.push_back(*claim);
    } else if (claim->holder.process != session.process) {
      if (!await_queued_report(*claim, session)) superseded.push_back(*claim);
    } else if (table_.holder_lost(claim->pattern)) {
      table_.ends_at(claim->pattern, step_.now() + Millis{claim->ttl_millis});
    }
  }
  // While the store is read-only they are left to expire.
  if (superseded.empty() || !step_.may_delete()) return;
  for (const Claim& claim : superseded)
    end(claim, claim.of_session ? ClaimEnd::kLost : ClaimEnd::kLeft,
        "taken over by a later process");
  serve_waiters();
}

void ClaimService::on_session_ended(const Session& ended, const Session* successor) {
  if (is_reconnect(ended, successor)) return;
  const Claimant claimant{ended.agent, ended.process};
  table_.line().stop_waiting(claimant);
  delegate_->waiters().stop_waiting(claimant);
  // A holder that cannot come back loses its claims at once.
  const bool end_now = step_.may_delete() && (ended.left || ended.revoked || successor != nullptr);
  const char* why = "its holder was taken over by a later process";
  if (ended.revoked) why = "its holder's key was revoked";
  if (ended.left) why = ended.parting == Parting::kLost ? "its holder was lost" : "its holder left";
  std::vector<Claim> claims;
  for (const Claim* claim : table_.held_by(claimant))
    if (claim->of_session) claims.push_back(*claim);
  for (const Claim& claim : claims) {
    if (successor != nullptr && await_queued_report(claim, *successor)) continue;
    const std::int64_t grace = step_.policy(claim.pattern).claim_grace_millis;
    if (end_now) {
      end(claim, ended.parting != Parting::kLost ? ClaimEnd::kLeft : ClaimEnd::kLost, why);
    } else {
      // After a broken connection, the grace period starts when the session would have expired.
      const Instant missed =
          std::max(ended.heard + Millis{step_.options().beat.failed()}, step_.now());
      const Instant before = table_.end_of(claim.pattern);
      if (missed + Millis{grace} < before)
        table_.ends_at(claim.pattern, missed + Millis{grace}, true);
    }
  }
  if (!claims.empty()) tick();
  if (!end_now) return;
  serve_waiters();
}

// Covers claims that have no session too. A process that has rejoined with another key keeps its
// claims.
void ClaimService::on_key_revoked(const Identity& who) {
  std::vector<Claim> claims;
  for (const Claim* claim : table_.held_with(who.key))
    if (step_.sessions().of_process(ledger_.id(), claim->holder.agent, claim->holder.process) ==
        nullptr)
      claims.push_back(*claim);
  for (const Claim& claim : claims) {
    if (step_.may_delete()) {
      end(claim, ClaimEnd::kLost, "its holder's key was revoked");
    } else {
      table_.ends_at(claim.pattern, step_.now(), true);
    }
  }
  if (claims.empty() || !step_.may_delete()) return;
  serve_waiters();
}

}  // namespace waggle::coord
