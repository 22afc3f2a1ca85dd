// Decides requests to take a claim, and serves those that wait in line.

#include <algorithm>
#include <cstddef>
#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/claim_rights.h"
#include "coordinator/admission/commit_gate.h"
#include "coordinator/claims/claim_service.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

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

std::string ClaimService::describe_obstacle(const Claim& held, const Claim& wanted) const {
  const Millis remaining = table_.end_of(held.pattern) - step_.now();
  const Claim part = part_in_way(held, wanted);
  return describe_holder(part, remaining) + file_mark_advice(part, wanted);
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
    return grant({&wanted, 1}, request.checkpoint);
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

void ClaimService::await_renewal(const std::string& pattern, std::int64_t ttl_millis) {
  table_.ends_at(pattern,
                 step_.now() + Millis{std::min(ttl_millis, limits::kUnconfirmedClaimMillis)});
}

void ClaimService::notify_waiter(const WaitingClaim& waiting, ClaimResult result) {
  if (result.code != Code::kCommitted) result.revision = ledger_.head();
  result.session = waiting.session;
  result.request = waiting.request;
  if (result.pattern.empty()) result.pattern = waiting.wanted.pattern;
  // A waiter that was dropped for its silence may queue again.
  if (result.code == Code::kTimeout && step_.now() >= waiting.until)
    finished_.note_timeout(waiting.wanted.holder, result, step_.now());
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
    notify_waiter(*next, grant({&claim, 1}));
    await_renewal(next->wanted.pattern, next->wanted.ttl_millis);
  }
}

void ClaimService::on_withdrawn(const Session& session, RequestId request) {
  const Claimant claimant{session.holder_id(), session.process};
  const auto leave = [&](auto& line) {
    const std::size_t before = line.size();
    if (request) {
      line.stop_waiting(claimant, request);
    } else {
      line.stop_waiting(claimant);
    }
    return before - line.size();
  };
  bool changed = leave(table_.line()) + leave(delegate_->waiters()) > 0;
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

}  // namespace waggle::coord
