// Commits the grant and the end of a claim, and keeps the table in step with the records.

#include <algorithm>
#include <cstddef>
#include <utility>

#include <fmt/format.h>

#include "coordinator/claims/claim_service.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "protocol/calls/claim_end.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

Change cancelled_record(Ledger& ledger, const Claim& claim) {
  return {claim_key(claim.pattern),
          ledger.system_record(std::nullopt, {{"ended", kTaskCancelled}})};
}

}  // namespace

Change ClaimService::held_record(const Claim& claim, const std::optional<Register>& checkpoint) {
  const Key key = claim_key(claim.pattern);
  const std::optional<Register> kept =
      checkpoint ? checkpoint : checkpoint_of(ledger_.find(key).get());
  return {key, ledger_.system_record(kept.value_or(Register{ContentType::kText, {}}),
                                     to_metadata(claim))};
}

// This is one commit, unless the records hold large checkpoints. They are stored together anyway.
void ClaimService::commit_with_parts(std::vector<Change> changes, const std::vector<Claim>& parts,
                                     const std::function<Change(const Claim&)>& change_of) {
  std::size_t bytes = parts.empty() ? 0 : wire_size(changes.front());
  for (const Claim& part : parts) {
    if (bytes > limits::kGroupBytes) {
      ledger_.commit(std::exchange(changes, {}));
      bytes = 0;
    }
    bytes += wire_size(changes.emplace_back(change_of(part)));
  }
  ledger_.commit(std::move(changes));
}

ClaimResult ClaimService::grant(std::span<Claim> claims,
                                const std::optional<Register>& checkpoint) {
  std::vector<Change> changes;
  changes.reserve(claims.size());
  std::vector<Claim> parts;
  for (const Claim& claim : claims) {
    changes.push_back(held_record(claim, checkpoint));
    for (Claim& part : listed_claims(claim))
      if (const RecordPtr record = ledger_.find(claim_key(part.pattern));
          !record || record->metadata != to_metadata(part))
        parts.push_back(std::move(part));
  }
  commit_with_parts(std::move(changes), parts,
                    [&](const Claim& part) { return held_record(part, {}); });
  step_.count("claims_held", claims.size());
  ClaimResult result = grant_result(claims.front());
  for (Claim& claim : claims) {
    const Instant ends = step_.now() + Millis{claim.ttl_millis};
    table_.hold(std::move(claim), ends);
  }
  return result;
}

ClaimResult ClaimService::extend(const Claim& claim) {
  table_.ends_at(claim.pattern, step_.now() + Millis{claim.ttl_millis});
  return grant_result(claim);
}

ClaimResult ClaimService::grant_result(const Claim& claim) const {
  const RecordPtr record = ledger_.find(claim_key(claim.pattern));
  ClaimResult result;
  result.pattern = claim.pattern;
  result.token = claim.token;
  result.ttl_millis = claim.ttl_millis;
  result.checkpoint = checkpoint_of(record.get());
  result.revision = record ? record->version : Revision();
  return result;
}

// The checkpoint of unfinished work is kept for the next holder. A release finishes an ordinary
// claim's work, but only a report finishes a task.
void ClaimService::end(const Claim& claim, ClaimEnd how, const char* why,
                       const std::optional<Register>& checkpoint) {
  const bool task = is_task_key(claim.pattern);
  std::vector<Change> changes;
  if (claim.stopping) {
    changes.push_back(cancelled_record(ledger_, claim));
  } else if (checkpoint || task || how != ClaimEnd::kReleased) {
    changes.push_back(ended_record(claim, why, checkpoint));
  }
  if (changes.empty() || (how == ClaimEnd::kRevoked && !changes.front().record->live())) {
    Metadata metadata;
    if (how == ClaimEnd::kRevoked) metadata = {{"ended", why}};
    changes = {
        {claim_key(claim.pattern), ledger_.system_record(std::nullopt, std::move(metadata))}};
  }
  const bool failure = how == ClaimEnd::kLost || how == ClaimEnd::kRevoked;
  if (!failure) note_returned(claim);
  if (how == ClaimEnd::kReleased) on_release_(claim);
  if (task) delegate_->on_claim_ending(claim, failure ? why : "", changes);
  commit_with_parts(std::move(changes), listed_claims(claim),
                    [&](const Claim& part) { return ended_record(part, why); });
  drop(claim);
}

Change ClaimService::ended_record(const Claim& claim, const char* why,
                                  const std::optional<Register>& checkpoint) {
  const Key key = claim_key(claim.pattern);
  std::optional<Register> kept = checkpoint ? checkpoint : checkpoint_of(ledger_.find(key).get());
  Metadata metadata;
  if (kept)
    metadata = {{"ended", why},
                {"held_by", shown_name(claim.holder.agent)},
                {"token", fmt::to_string(claim.token.value())}};
  return {key, ledger_.system_record(std::move(kept), std::move(metadata))};
}

void ClaimService::revoke(const std::string& pattern, const char* why) {
  const Claim claim = *table_.find(pattern);
  if (claim.stopping) return end_stopped(claim);
  notify_holder(claim, why);
  end(claim, ClaimEnd::kRevoked, why);
}

Change ClaimService::cancel(Claim claim, bool until_stopped) {
  notify_holder(claim, kTaskCancelled);
  const Instant ends = table_.end_of(claim.pattern);
  const bool holder_lost = table_.holder_lost(claim.pattern);
  drop(claim);
  if (!until_stopped) return cancelled_record(ledger_, claim);
  claim.stopping = true;
  table_.hold(claim, ends);
  table_.ends_at(claim.pattern, ends, holder_lost);
  return {claim_key(claim.pattern),
          ledger_.system_record(Register{ContentType::kText, {}}, to_metadata(claim))};
}

void ClaimService::end_stopped(const Claim& claim) {
  end(claim, ClaimEnd::kReleased, "released");
}

// The claim's record says the same, but a client follows no records and an agent may get them late.
void ClaimService::notify_holder(const Claim& claim, const char* why) {
  ClaimResult notice = claim_refusal(Code::kDenied, Reason::kStaleToken, why);
  notice.pattern = claim.pattern;
  notice.token = claim.token;
  for (const Session* session :
       step_.sessions().of_claimant(ledger_.id(), claim.holder.agent, claim.holder.process)) {
    notice.session = session->id;
    step_.send(session->peer, make_message(notice));
  }
}

// The notice names the record's key, which tells it from a revocation.
void ClaimService::notify_recipient(const Session& member, FenceToken from) {
  std::vector<const Claim*> held = table_.held_by(Claimant{member.agent, member.process});
  std::ranges::sort(held, {}, &Claim::token);
  for (const Claim* claim : held) {
    if (claim->token < from || claim->handed_by.empty() || claim->stopping) continue;
    ClaimResult notice = grant_result(*claim);
    notice.session = member.id;
    notice.pattern = claim_key(claim->pattern).value();
    notice.text = claim->handed_by.value();
    if (!member.rights->allows(Act::kRead, notice.pattern))
      step_.send(member.peer, make_message(std::move(notice)));
  }
}

void ClaimService::drop(const Claim& claim) {
  delegate_->on_claim_dropped(claim);
  checkpoint_order_.erase(claim.token);
  if (!claim.stopping) step_.count("claims_ended");
  table_.end(claim.pattern);
}

}  // namespace waggle::coord
