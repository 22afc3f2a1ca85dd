// RequestClient: claims and tasks.

#include <algorithm>
#include <optional>
#include <utility>

#include "client/request_client_parts.h"
#include "features/claims/claim_line.h"
#include "features/claims/limits.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/claims.h"
#include "protocol/values/detached.h"

namespace waggle {
namespace {

// A waiter that lost its place queues again if at least this much of its time remains.
constexpr std::int64_t kWorthWaitingMillis = 1'000;
constexpr std::int64_t kAskAgainMillis = 500;
constexpr std::int64_t kRenewWhileFetchingMillis = 1'000;

ClaimRequest renewal_of(const ClaimResult& grant) {
  ClaimRequest renewal;
  renewal.verb = ClaimVerb::kRenew;
  renewal.pattern = grant.pattern;
  renewal.token = grant.token;
  return renewal;
}

// A client sends no heartbeats, so a waiting worker repeats its request at their pace instead.
std::int64_t quiet_millis(const Welcome& welcome, const ClaimRequest& request) {
  if (!is_task_key(request.pattern)) return 0;
  return std::min(welcome.heartbeat_millis, kStandingWaitInterval.count);
}

}  // namespace

Result<ClaimResult> RequestClient::claim(ClaimRequest request, std::int64_t timeout_millis,
                                         const std::function<void(const ClaimResult&)>& waits) {
  Parts& p = *parts_;
  if (Status allowed = p.sealing.check_claim(request.verb, request.pattern, request.checkpoint);
      !allowed)
    return std::unexpected(std::move(allowed.error()));
  if (!request.request) request.request = p.random.id<RequestId>();
  const bool taking = request.verb == ClaimVerb::kTake;
  const std::int64_t wait = taking ? std::min(request.wait_millis, limits::kClaimMillisMax) : 0;
  const Instant until = Conversation::in(wait);
  const auto left = [&] { return (until - Conversation::in(0)).count; };
  std::optional<Result<ClaimResult>> answer;
  std::uint32_t place = 0;
  Conversation::Asking asking;
  asking.request = request.request;
  asking.for_others = true;
  asking.build = [&] {
    request.session = p.talk.session();
    // A restarted coordinator must not start the whole wait again.
    if (wait > 0) request.wait_millis = std::max<std::int64_t>(left(), 1);
    return request;
  };
  asking.take = [&](const Message& message) {
    if (const auto* result = get_if<ClaimResult>(&message);
        result && result->request == request.request) {
      // A coordinator with a full disk queues nobody, so the client does the waiting.
      if (result->code == Code::kUnavailable && left() > 0) {
        if (asking.refused.text.empty() && waits) waits(*result);
        asking.refused = {result->code, result->text};
        asking.later_millis = std::min(left(), kAskAgainMillis);
        return Conversation::Heard::kSendLater;
      }
      if (result->place > 0) {
        if (std::exchange(place, result->place) != result->place && waits) waits(*result);
        asking.later_millis = std::min(left(), quiet_millis(p.talk.welcome(), request));
        return Conversation::Heard::kQueued;
      }
      answer = *result;
    } else if (const auto* error = get_if<ErrorReply>(&message);
               error && (!error->request || error->request == request.request)) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  const auto wait_again = [&] {
    ClaimRequest again = request;
    again.wait_millis = std::max<std::int64_t>(left(), 1);
    return claim(std::move(again), timeout_millis, waits);
  };
  Status asked = p.talk.ask(asking, p.until(timeout_millis) + Millis{wait});
  if (!answer) {
    if (taking) p.talk.withdraw_if_stopped(request.request);
    if (asked.error().code == Code::kTimeout)
      return std::unexpected(p.talk.no_answer("the claim request"));
    return std::unexpected(std::move(asked.error()));
  }
  // A sending in an earlier session may have ended the claim, and its answer was lost.
  if (*answer && (*answer)->reason == Reason::kStaleToken && asking.unheard > 0) {
    if (request.verb == ClaimVerb::kRelease) (*answer)->code = Code::kCommitted;
    if (request.verb == ClaimVerb::kHandover)
      return failed(Code::kUnknown,
                    "the handover may or may not have succeeded; check `waggle claim ls`: " +
                        (*answer)->text);
  }
  // It stood still and lost its place in line.
  if (taking && *answer && (*answer)->code == Code::kTimeout && left() > kWorthWaitingMillis)
    return wait_again();
  // What was granted in line is held for a short time only, until its holder shows that it lives.
  if (place > 0 && *answer && (*answer)->code == Code::kCommitted) {
    Result<ClaimResult> confirmed = claim(renewal_of(**answer), timeout_millis);
    if (!confirmed) p.talk.withdraw_if_stopped(request.request);
    // This process stood still for longer than the grant lasts. Asked again, under the same number:
    // it may have been granted once more meanwhile.
    if (confirmed && confirmed->reason == Reason::kStaleToken && left() > 0) return wait_again();
    // What the grant says of a task is not said again.
    if (confirmed && confirmed->code == Code::kCommitted) {
      confirmed->task = (*answer)->task;
      confirmed->results = (*answer)->results;
      confirmed->results_omitted = (*answer)->results_omitted;
      confirmed->detached_results = (*answer)->detached_results;
    }
    answer = std::move(confirmed);
  }
  std::optional<ClaimResult> ended;
  Instant renew_at = Conversation::in(kRenewWhileFetchingMillis);
  const auto fetch = [&](const Key& key, const Stub& stub) -> Result<std::string> {
    Result<std::string> bytes = fetcher(key, stub, timeout_millis)(0);
    if (!bytes || Conversation::in(0) < renew_at) return bytes;
    renew_at = Conversation::in(kRenewWhileFetchingMillis);
    const Result<ClaimResult> renewed = claim(renewal_of(**answer), timeout_millis);
    if (!renewed || renewed->reason != Reason::kStaleToken) return bytes;
    ended = *renewed;
    return failed(renewed->code, renewed->text);
  };
  // The grant names the results that it lacks.
  if (*answer && !attach_results(**answer, fetch)) (*answer)->detached_results.clear();
  if (ended) return *std::move(ended);
  return *std::move(answer);
}

std::optional<std::string> RequestClient::claim_ended(FenceToken token) {
  return parts_->talk.revocation(token);
}

}  // namespace waggle
