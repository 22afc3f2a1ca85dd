#include "coordinator/claims/claim_service.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/claim_rights.h"
#include "coordinator/admission/commit_gate.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/limits.h"
#include "protocol/actor.h"
#include "protocol/claim_end.h"
#include "protocol/presence_keys.h"
#include "protocol/shape.h"
#include "protocol/token_identity.h"

namespace waggle::coord {
namespace {

constexpr Millis kEndedWaitKept{15'000};
constexpr std::size_t kReturnedClaimsKept = 1'024;

std::string fingerprint_of(const Session& session) {
  return session.who == nullptr ? std::string() : session.who->key;
}

bool is_revoked(const std::string& key, const CoordinatorOptions& options) {
  const auto& valid = key.starts_with(kTokenIdentityPrefix) ? options.tokens : options.keys;
  return !key.empty() && valid && !valid->contains(key);
}

Change cancelled_record(Ledger& ledger, const Claim& claim) {
  return {claim_key(claim.pattern),
          ledger.system_record(std::nullopt, {{"ended", kTaskCancelled}})};
}

// An older coordinator ends the paths of a list one by one.
bool has_lost_paths(const Claim& claim) {
  ClaimRequest take;
  take.pattern = claim.pattern;
  take.paths = claim.paths;
  return is_path_list(claim.pattern) && !check_claimed_paths(take);
}

// Empty unless a wanted path conflicts only because it could be a directory.
std::string file_mark_advice(const Claim& held, const Claim& wanted) {
  if (!is_path_claim(wanted.pattern)) return {};
  for (const std::string& path : wanted.extent())
    if (claims_overlap(held, claim_on(path)) &&
        !claims_overlap(held, claim_on(with_file_mark(path))))
      return fmt::format("; if '{0}' is a file, claim '{1}{0}'", path.substr(kPathClaims.size()),
                         kFileMark);
  return {};
}

std::string describe_earlier_waiter(const ClaimLine& line, const Claim& wanted) {
  for (const ClaimLine::Place& place : line.places())
    if (const Claim& earlier = place.waiting.wanted; claims_overlap(earlier, wanted))
      return fmt::format(
          "'{}' was requested earlier by {}", part_in_way(earlier, wanted).pattern,
          earlier.label.empty() ? std::string(shown_name(earlier.holder.agent)) : earlier.label);
  return {};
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
  if (request.checkpoint && request.checkpoint->bytes.size() > step_.options().limits.value_bytes)
    return claim_refusal(
        Code::kRejected, Reason::kTooLarge,
        fmt::format("the checkpoint has {} bytes, at most {} are allowed",
                    request.checkpoint->bytes.size(), step_.options().limits.value_bytes));
  if (request.checkpoint && ledger_.full())
    return claim_refusal(Code::kOverloaded, Reason::kStateFull, ledger_.state_full_text());
  // A claim that could not end on a low disk would block the deletion of its keys.
  const bool adds = request.verb == ClaimVerb::kTake || request.checkpoint.has_value();
  if (!(adds ? step_.writable() : step_.may_delete()))
    return claim_refusal(Code::kUnavailable, Reason::kDiskFull, step_.read_only_reason());
  end_expired();
  const Claim* claim = table_.find(request.pattern);
  if (std::optional<std::string> text = check_access(session, request, claim))
    return claim_refusal(Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (request.verb == ClaimVerb::kTake) {
    if (const EndedWait* ended = find_ended_wait(session, request)) return ended->result;
    if (returned_.contains({session.process, request.request}))
      return claim_refusal(Code::kConflict, Reason::kNone,
                           "this request was already granted, and its claim has been returned");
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
  renewed.prefetched = false;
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
  return claim_refusal(Code::kUnsupported, Reason::kNone,
                       "this coordinator does not support that claim operation; upgrade it");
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

std::string ClaimService::describe_obstacle(const Claim& held, const Claim& wanted) const {
  const Millis remaining = table_.end_of(held.pattern) - step_.now();
  const Claim part = part_in_way(held, wanted);
  return describe_holder(part, remaining) + file_mark_advice(part, wanted);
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

const ClaimService::EndedWait* ClaimService::find_ended_wait(const Session& session,
                                                             const ClaimRequest& request) const {
  if (request.wait_millis <= 0) return nullptr;
  for (const EndedWait& ended : ended_waits_)
    if (ended.result.request == request.request && step_.now() < ended.forget_at &&
        ended.claimant == Claimant{session.holder_id(), session.process})
      return &ended;
  return nullptr;
}

ClaimResult ClaimService::take(const Session& session, const ClaimRequest& request) {
  if (presence::is_region_name(request.pattern))
    if (const Status valid = presence_.check_region(request.pattern); !valid)
      return claim_refusal(Code::kRejected, Reason::kInvalid, valid.error().text);
  Claim wanted = requested_claim(session, request);
  // A repeated request reuses the blocking claim that was found the first time.
  const WaitingClaim* queued =
      request.wait_millis > 0 ? table_.line().find(wanted.holder, request.request) : nullptr;
  const Claim* held = table_.find(wanted.pattern);
  if (held == nullptr || held->holder != wanted.holder)
    held = queued != nullptr ? table_.find(queued->told_of) : table_.overlapping(wanted);
  // Claims of an earlier process of the same agent do not block it.
  while (held != nullptr && held->holder.agent == session.holder_id() &&
         held->holder.process != session.process) {
    end(Claim(*held), ClaimEnd::kLost, "taken over by a later process");
    held = table_.overlapping(wanted);
  }
  if (held != nullptr && held->pattern == wanted.pattern && held->holder == wanted.holder &&
      names_in_rules(*held) == names_in_rules(wanted)) {
    return extend(*held);
  }
  if (held == nullptr && queued == nullptr && !table_.line().somebody_waits_for(wanted)) {
    if (const Status room = table_.room_for(wanted); !room)
      return claim_refusal(room.error().code, Reason::kNone, room.error().text);
    wanted.token = ledger_.next_token();
    return grant(std::move(wanted), request.checkpoint);
  }
  std::string detail = held != nullptr ? describe_obstacle(*held, wanted)
                                       : "an overlapping claim is held or was requested earlier";
  if (held == nullptr && queued == nullptr && is_path_claim(wanted.pattern))
    detail = describe_earlier_waiter(table_.line(), wanted);
  if (request.wait_millis <= 0) {
    table_.line().stop_waiting(wanted.holder, request.request);
    return claim_refusal(Code::kConflict, Reason::kClaimed, std::move(detail));
  }
  // Such claims may also be hidden behind the one that blocks this request.
  if (queued == nullptr) {
    std::vector<Claim> superseded;
    for (const Claim* claim : table_.held_by(session.holder_id()))
      if (claim->holder.process != session.process && claims_overlap(*claim, wanted))
        superseded.push_back(*claim);
    for (const Claim& claim : superseded)
      end(claim, ClaimEnd::kLost, "taken over by a later process");
  }
  const Instant until =
      step_.now() + Millis{std::min(request.wait_millis, limits::kClaimMillisMax)};
  Result<std::size_t> place = table_.line().wait({std::move(wanted),
                                                  session.id,
                                                  request.request,
                                                  until,
                                                  step_.now(),
                                                  {},
                                                  held != nullptr ? held->pattern : ""});
  if (!place)
    return claim_refusal(place.error().code, Reason::kNone, std::move(place.error().text));
  // An interim reply; notify_waiter() sends the final one.
  ClaimResult result = claim_refusal(Code::kCommitted, Reason::kClaimed, std::move(detail));
  result.place = static_cast<std::uint32_t>(*place);
  return result;
}

ClaimResult ClaimService::renew(Claim renewed, const ClaimRequest& request) {
  if (is_task_key(renewed.pattern)) delegate_->on_claim_renewed(renewed);
  if (!request.checkpoint && renewed == *table_.find(request.pattern)) return extend(renewed);
  table_.end(request.pattern);
  return grant(std::move(renewed), request.checkpoint);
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
  const std::uint64_t needed = is_path_list(request.pattern) ? kFeaturePathLists : kFeatureTeams;
  if (is_path_claim(request.pattern) && (to->features & needed) == 0)
    return claim_refusal(
        Code::kUnsupported, Reason::kNone,
        fmt::format("cannot hand over the claim: '{}' is too old to hold this claim "
                    "on files; upgrade it",
                    request.to.value()));
  note_returned(renewed);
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
  return grant(std::move(renewed), request.checkpoint);
}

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

ClaimResult ClaimService::grant(Claim claim, const std::optional<Register>& checkpoint) {
  std::vector<Claim> parts = listed_claims(claim);
  std::erase_if(parts, [&](const Claim& part) {
    const RecordPtr record = ledger_.find(claim_key(part.pattern));
    return record && record->metadata == to_metadata(part);
  });
  commit_with_parts({held_record(claim, checkpoint)}, parts,
                    [&](const Claim& part) { return held_record(part, {}); });
  step_.count("claims_held");
  ClaimResult result = grant_result(claim);
  const Instant ends = step_.now() + Millis{claim.ttl_millis};
  table_.hold(std::move(claim), ends);
  return result;
}

ClaimResult ClaimService::grant_tasks(std::vector<Claim> claims) {
  std::vector<Change> changes;
  changes.reserve(claims.size());
  for (const Claim& claim : claims) changes.push_back(held_record(claim, {}));
  ledger_.commit(std::move(changes));
  step_.count("claims_held", claims.size());
  ClaimResult result = grant_result(claims.front());
  const Instant ends = step_.now() + Millis{result.ttl_millis};
  for (Claim& claim : claims) table_.hold(std::move(claim), ends);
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
  const auto send = [&](const Session& session) {
    if (session.process != claim.holder.process || session.holder_id() != claim.holder.agent ||
        session.swarm != ledger_.id() || (session.features & kFeatureWorkerLifeCycle) == 0)
      return;
    notice.session = session.id;
    step_.send(session.peer, make_message(notice));
  };
  if (!claim.of_session) {
    for (const auto& [id, session] : step_.sessions().all()) send(session);
  } else if (const Session* member = step_.sessions().holder(ledger_.id(), claim.holder.agent)) {
    send(*member);
  }
}

void ClaimService::drop(const Claim& claim) {
  delegate_->on_claim_dropped(claim);
  checkpoint_order_.erase(claim.token);
  if (!claim.stopping) step_.count("claims_ended");
  table_.end(claim.pattern);
}

// An agent returns a grant that it does not expect, but a client has stopped listening.
void ClaimService::note_returned(const Claim& claim) {
  const TakeId take{claim.holder.process, claim.asked};
  if (claim.of_session || !claim.asked || !returned_.insert(take).second) return;
  returned_order_.push_back(take);
  if (returned_order_.size() <= kReturnedClaimsKept) return;
  returned_.erase(returned_order_.front());
  returned_order_.pop_front();
}

void ClaimService::await_renewal(const std::string& pattern, std::int64_t ttl_millis) {
  table_.ends_at(pattern,
                 step_.now() + Millis{std::min(ttl_millis, limits::kUnconfirmedClaimMillis)});
}

void ClaimService::end_expired() {
  for (const std::string& pattern : table_.due(step_.now())) {
    step_.count("claims_expired");
    const char* why = table_.holder_lost(pattern) ? "its holder was lost" : "its time was over";
    end(Claim(*table_.find(pattern)), ClaimEnd::kLost, why);
  }
}

void ClaimService::notify_waiter(const WaitingClaim& waiting, ClaimResult result) {
  if (result.code != Code::kCommitted) result.revision = ledger_.head();
  result.session = waiting.session;
  result.request = waiting.request;
  if (result.pattern.empty()) result.pattern = waiting.wanted.pattern;
  // A waiter that was dropped for its silence may queue again.
  if (result.code == Code::kTimeout && step_.now() >= waiting.until) {
    while (!ended_waits_.empty() && (ended_waits_.size() >= limits::kClaimsWaiting ||
                                     step_.now() >= ended_waits_.front().forget_at))
      ended_waits_.pop_front();
    ended_waits_.push_back({waiting.wanted.holder, result, step_.now() + kEndedWaitKept});
  }
  if (const Session* session = step_.sessions().by_id(waiting.session))
    step_.send(session->peer, make_message(std::move(result)));
}

void ClaimService::serve_waiters() {
  serve_claim_waiters();
  delegate_->serve_waiters();
}

void ClaimService::serve_claim_waiters() {
  for (const WaitingClaim& timed_out : table_.line().take_tired(step_.now())) {
    ClaimResult result;
    result.code = Code::kTimeout;
    result.reason = Reason::kClaimed;
    const Claim* held = table_.overlapping(timed_out.wanted);
    result.text = held != nullptr ? describe_obstacle(*held, timed_out.wanted)
                                  : "other agents are ahead in the queue";
    notify_waiter(timed_out, std::move(result));
  }
  if (!step_.may_delete()) return;
  while (std::optional<WaitingClaim> next = table_.next_in_line(step_.now())) {
    if (!step_.sessions().all().contains(next->session)) continue;
    Claim claim = next->wanted;
    claim.token = ledger_.next_token();
    notify_waiter(*next, grant(std::move(claim), {}));
    await_renewal(next->wanted.pattern, next->wanted.ttl_millis);
  }
}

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
    if (is_revoked(claim.key, step_.options()) || has_lost_paths(claim))
      table_.ends_at(pattern, step_.now(), true);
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
  std::vector<Claim> superseded;
  for (const Claim* claim : table_.held_by(session.holder_id())) {
    if (!claim->of_session) continue;
    if (claim->holder.process != session.process) {
      if (!await_queued_report(*claim, session)) superseded.push_back(*claim);
    } else if (table_.holder_lost(claim->pattern)) {
      table_.ends_at(claim->pattern, step_.now() + Millis{claim->ttl_millis});
    }
  }
  // While the store is read-only they are left to expire.
  if (superseded.empty() || !step_.may_delete()) return;
  for (const Claim& claim : superseded)
    end(claim, ClaimEnd::kLost, "taken over by a later process");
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
  if (ended.left) why = ended.lost ? "its holder was lost" : "its holder left";
  std::vector<Claim> claims;
  for (const Claim* claim : table_.held_by(claimant))
    if (claim->of_session) claims.push_back(*claim);
  for (const Claim& claim : claims) {
    if (successor != nullptr && await_queued_report(claim, *successor)) continue;
    const std::int64_t grace = step_.policy(claim.pattern).claim_grace_millis;
    if (end_now) {
      end(claim, ended.left && !ended.lost ? ClaimEnd::kLeft : ClaimEnd::kLost, why);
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

void ClaimService::on_withdrawn(const Session& session, RequestId request) {
  const Claimant claimant{session.holder_id(), session.process};
  bool changed = false;
  for (ClaimLine* line : {&table_.line(), &delegate_->waiters()}) {
    const std::size_t before = line->size();
    if (request) {
      line->stop_waiting(claimant, request);
    } else {
      line->stop_waiting(claimant);
    }
    changed = changed || line->size() < before;
  }
  // An agent returns a grant that crossed its withdrawal, or loses it by leaving. A claim that is
  // tied to no session would stay behind.
  if (request && !changed && step_.may_delete()) {
    const std::vector<const Claim*> held = table_.held_by(claimant);
    if (const auto granted = std::ranges::find(held, request, &Claim::asked);
        granted != held.end() && !(*granted)->of_session) {
      end(Claim(**granted), ClaimEnd::kLeft, "its request was withdrawn");
      changed = true;
    }
  }
  if (changed) serve_waiters();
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
