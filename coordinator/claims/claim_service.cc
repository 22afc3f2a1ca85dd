#include "coordinator/claims/claim_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/claim_rights.h"
#include "coordinator/admission/commit_gate.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "protocol/sessions/actor.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

std::string fingerprint_of(const Session& session) {
  return session.who == nullptr ? std::string() : session.who->key;
}

}  // namespace

ClaimResult claim_refusal(Code code, Reason reason, std::string text) {
  ClaimResult result;
  result.code = code;
  result.reason = reason;
  result.text = std::move(text);
  return result;
}

Claim requested_claim(const Session& session, const ClaimRequest& request) {
  Claim wanted;
  wanted.pattern = request.pattern;
  if (request.verb == ClaimVerb::kTake) wanted.paths = request.paths;
  wanted.holder = {session.holder_id(), session.process};
  wanted.label = request.label;
  wanted.ttl_millis = request.ttl_millis;
  wanted.of_session = session.role == Role::kMember && !request.outlives_session;
  wanted.key = fingerprint_of(session);
  if (session.role == Role::kClient) wanted.asked = request.request;
  return wanted;
}

Status ClaimService::on_request(const Session& session, const ClaimRequest& request) {
  if (request.verb != ClaimVerb::kTake && is_path_claim(request.pattern))
    if (const Claim* held = table_.of_token(request.token);
        held != nullptr && held->pattern == other_spelling(request.pattern)) {
      ClaimRequest renamed = request;
      renamed.pattern = held->pattern;
      return on_request(session, renamed);
    }
  ClaimResult result = decide(session, request);
  if (result.code != Code::kCommitted && result.code != Code::kGap) {
    step_.count("claims_refused");
    result.revision = ledger_.head();
  }
  result.session = session.id;
  result.request = request.request;
  if (result.pattern.empty()) result.pattern = request.pattern;
  Status answer = result.code == Code::kCommitted ? Status() : failed(result.code, result.text);
  step_.send(session.peer, make_message(std::move(result)));
  serve_waiters();
  return answer;
}

ClaimResult ClaimService::decide(const Session& session, const ClaimRequest& request) {
  if (request.after.seq && !ledger_.writers().has_consumed(session.agent, request.after))
    return claim_refusal(Code::kGap, Reason::kNone, "the preceding write has not been decided");
  if (const Status shape = check_claim_pattern(request.pattern); !shape)
    return claim_refusal(Code::kRejected, Reason::kInvalid, shape.error().text);
  if (const Status paths = check_claimed_paths(request); !paths)
    return claim_refusal(Code::kRejected, Reason::kInvalid, paths.error().text);
  if (request.ttl_millis != 0 || request.verb == ClaimVerb::kTake)
    if (const Status time = check_claim_time(request.ttl_millis); !time)
      return claim_refusal(Code::kRejected, Reason::kInvalid, time.error().text);
  if (request.checkpoint &&
      request.checkpoint->bytes.size() > step_.options().limits.small_value_bytes())
    return claim_refusal(
        Code::kRejected, Reason::kTooLarge,
        fmt::format("the checkpoint has {} bytes, at most {} are allowed",
                    request.checkpoint->bytes.size(), step_.options().limits.small_value_bytes()));
  // Renewing stores nothing, so a worker keeps its task until the disk can take its report.
  const bool only_extends =
      request.verb == ClaimVerb::kRenew && !request.checkpoint && is_task_key(request.pattern);
  if (!only_extends && ledger_.capacity().is_short())
    if (auto later = check_room(session, request)) {
      note_lack_of_room(ledger_.capacity(), session, table_, request.token);
      return claim_refusal(later->code, later->reason, std::move(later->text));
    }
  if (step_.may_delete()) end_expired();
  const Claim* claim = table_.find(request.pattern);
  if (std::optional<std::string> text = check_access(session, request, claim))
    return claim_refusal(Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (request.verb == ClaimVerb::kTake) {
    if (std::optional<ClaimResult> answer =
            finished_.answer_repeat({session.holder_id(), session.process}, request, step_.now()))
      return *std::move(answer);
    return is_task_key(request.pattern) ? delegate_->take(session, request)
                                        : take(session, request);
  }

  if (claim == nullptr || claim->token != request.token || !may_use_token(session, *claim))
    return not_held(session, request);
  if (claim->stopping && request.verb != ClaimVerb::kRelease) {
    // The renewal is refused, because that is how a worker of any version learns that it must stop.
    table_.ends_at(claim->pattern,
                   step_.now() + Millis{std::max(claim->ttl_millis, limits::kTaskStopMillis)});
    return not_held(session, request);
  }
  Claim renewed = *claim;
  renewed.prefetched = claim->prefetched && request.unstarted;
  if (request.ttl_millis != 0) renewed.ttl_millis = request.ttl_millis;
  // Order numbers are comparable only within the process that holds the claim.
  const bool ordered = request.order != 0 && session.process == claim->holder.process;
  switch (request.verb) {
    case ClaimVerb::kRenew:
      if (request.checkpoint && ordered) {
        std::uint64_t& newest = checkpoint_order_[claim->token];
        if (request.order <= newest) return extend(*claim);
        newest = request.order;
      }
      return renew(std::move(renewed), request);
    case ClaimVerb::kRelease: {
      ClaimResult result;
      result.token = claim->token;
      const auto last = checkpoint_order_.find(claim->token);
      const bool outdated =
          ordered && last != checkpoint_order_.end() && request.order <= last->second;
      const bool keeps = request.keeps_checkpoint || outdated;
      end(Claim(*claim), ClaimEnd::kReleased, "released",
          keeps ? checkpoint_of(ledger_.find(claim_key(claim->pattern)).get())
                : request.checkpoint);
      result.revision = ledger_.head();
      return result;
    }
    case ClaimVerb::kHandover:
      return hand_over(std::move(renewed), session, request);
    case ClaimVerb::kTake:
      break;
  }
  return claim_refusal(Code::kRejected, Reason::kInvalid, "unknown claim operation");
}

std::optional<Outcome> ClaimService::check_room(const Session& session,
                                                const ClaimRequest& request) {
  std::int64_t added = 0;
  if (request.checkpoint) {
    const auto before = checkpoint_of(ledger_.find(claim_key(request.pattern)).get());
    added = std::ssize(request.checkpoint->bytes) - (before ? std::ssize(before->bytes) : 0);
  }
  // A claim that could not end would block the deletion of its keys. The delegate judges tasks.
  const bool stores = request.verb == ClaimVerb::kTake
                          ? !is_task_key(request.pattern)
                          : request.checkpoint && request.verb != ClaimVerb::kRelease;
  if (!stores && added <= 0) return ledger_.capacity().admit(Purpose::kFinish, 0);
  return ledger_.capacity().admit(
      works_on_task(session, table_, request.token) ? Purpose::kProgress : Purpose::kNewWork,
      added);
}

// Tokens are not secret, so knowing one grants no permission.
std::optional<std::string> ClaimService::check_access(const Session& session,
                                                      const ClaimRequest& request,
                                                      const Claim* held) {
  const bool takes = request.verb == ClaimVerb::kTake;
  // The paths of a list that has ended are unknown, and its holder must learn that it has ended.
  if (!takes &&
      (held != nullptr ? held->holder.agent == session.holder_id() : is_path_list(request.pattern)))
    return std::nullopt;
  for (const std::string& name :
       names_in_rules(takes || held == nullptr ? requested_claim(session, request) : *held))
    if (std::optional<std::string> text = access_.check_pattern(session, Act::kClaim, name))
      return text;
  return std::nullopt;
}

ClaimResult ClaimService::not_held(const Session& session, const ClaimRequest& request) const {
  if (const Claim* list = table_.of_token(request.token);
      list != nullptr && list->pattern != request.pattern && is_path_list(list->pattern) &&
      may_claim(session, *list))
    return claim_refusal(
        Code::kRejected, Reason::kInvalid,
        fmt::format(
            "token {} belongs to one claim on {} paths; give all of them, or the pattern '{}'",
            request.token.value(), list->paths.size(), list->pattern));
  const Claim* claim = table_.find(request.pattern);
  if (claim != nullptr && claim->stopping) claim = nullptr;
  std::string detail = "nobody holds it now";
  if (claim != nullptr) {
    detail = describe_holder(*claim, table_.end_of(claim->pattern) - step_.now());
  } else if (const std::string task = std::string(kTaskKeys) + request.pattern;
             table_.find(task) != nullptr && session.rights->covers(Act::kClaim, task)) {
    detail = fmt::format("the claim of that task is named '{}'", task);
  } else if (const RecordPtr record = ledger_.find(claim_key(request.pattern))) {
    std::string ended = metadata_text(record->metadata, "ended");
    if (claim_end_cause(ended) != ClaimEndCause::kLost) detail = std::move(ended);
    if (record->metadata.contains("part_of")) detail = "it is claimed together with other paths";
  }
  return claim_refusal(
      Code::kDenied, Reason::kStaleToken,
      fmt::format(
          "the claim '{}' is not held under token {}{}: {}", request.pattern, request.token.value(),
          claim != nullptr && claim->token == request.token ? " by this agent" : "", detail));
}

ClaimResult ClaimService::renew(Claim renewed, const ClaimRequest& request) {
  if (!step_.may_delete()) return extend(*table_.find(request.pattern));
  if (is_task_key(renewed.pattern)) delegate_->on_claim_renewed(renewed);
  if (!request.checkpoint && renewed == *table_.find(request.pattern)) return extend(renewed);
  table_.end(request.pattern);
  return grant({&renewed, 1}, request.checkpoint);
}

ClaimResult ClaimService::hand_over(Claim renewed, const Session& session,
                                    const ClaimRequest& request) {
  const Session* to = step_.sessions().holder(session.swarm, request.to);
  if (to == nullptr || to->role != Role::kMember)
    return claim_refusal(
        Code::kNotFound, Reason::kNone,
        fmt::format("cannot hand over the claim: no member '{}' is attached", request.to.value()));
  if (!may_claim(*to, renewed))
    return claim_refusal(Code::kDenied, Reason::kNotAllowed,
                         fmt::format("cannot hand over the claim: '{}' may not claim '{}' under "
                                     "the coordinator's access file",
                                     request.to.value(), request.pattern));
  note_returned(renewed);
  if (is_task_key(renewed.pattern)) delegate_->on_claim_handed_over(renewed);
  delegate_->on_claim_dropped(renewed);
  checkpoint_order_.erase(renewed.token);
  renewed.holder = {to->agent, to->process};
  renewed.label.clear();
  renewed.handed_by = AgentId(shown_name(session.writer()));
  renewed.of_session = true;
  renewed.key = fingerprint_of(*to);
  renewed.token = ledger_.next_token();
  renewed.asked = {};
  table_.end(request.pattern);
  step_.count("claims_handed_over");
  ClaimResult result = grant({&renewed, 1}, request.checkpoint);
  notify_recipient(*to, result.token);
  return result;
}

void ClaimService::end_expired() {
  for (const std::string& pattern : table_.due(step_.now())) {
    step_.count("claims_expired");
    const char* why = table_.holder_lost(pattern) ? "its holder was lost" : "its time was over";
    end(Claim(*table_.find(pattern)), ClaimEnd::kLost, why);
  }
}

Instant ClaimService::next_wake() const {
  return step_.may_delete() ? table_.next_wake() : Instant::never();
}

void ClaimService::tick() {
  if (!step_.may_delete() || table_.next_wake() > step_.now()) return;
  end_expired();
  serve_waiters();
}

void ClaimService::on_stall(Millis duration) {
  table_.give_time(duration);
}

}  // namespace waggle::coord
