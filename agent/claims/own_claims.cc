#include "agent/claims/own_claims.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/task_queue.h"
#include "protocol/calls/claim_end.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

constexpr Millis kResend{1'000};

}  // namespace

Status OwnClaims::check(const ClaimCommand& command) const {
  if (Status shape = check_claim_pattern(command.pattern); !shape) return shape;
  const bool takes = command.verb == ClaimVerb::kTake;
  if (takes || command.ttl_millis != 0)
    if (Status time = check_claim_time(command.ttl_millis); !time) return time;
  if (command.checkpoint)
    if (Status shape = check_value(Value{*command.checkpoint}); !shape) return shape;
  if (command.verb == ClaimVerb::kHandover) {
    if (Status shape = check_agent_id(command.to.value()); !shape) return shape;
    if (command.to == self_.agent)
      return failed(Code::kRejected,
                    fmt::format("an agent cannot hand '{}' over to itself", command.pattern));
  }
  return {};
}

void OwnClaims::stop_renewing(const std::string& pattern, FenceToken token) {
  const auto own = held_.find(pattern);
  if (own == held_.end() || (token && token != own->second.token)) return;
  own->second.renews = false;
  own->second.renew_at = Instant::never();
}

bool OwnClaims::is_take(RequestId number) const {
  const auto asking = asking_.find(number);
  return asking != asking_.end() ? asking->second.request.verb == ClaimVerb::kTake
                                 : abandoned_.contains(number);
}

void OwnClaims::abandon(RequestId take) {
  if (abandoned_.size() >= limits::kClaims) abandoned_.erase(abandoned_.begin());
  abandoned_.insert(take);
}

bool OwnClaims::ends_abandoned_take(const ClaimResult& result) {
  return result.place == 0 && abandoned_.erase(result.request) > 0;
}

bool OwnClaims::gives_back(const std::string& pattern) const {
  return std::ranges::any_of(giving_back_, [&](RequestId number) {
    const auto asking = asking_.find(number);
    return asking != asking_.end() && asking->second.request.pattern == pattern;
  });
}

bool OwnClaims::gives_back_task() const {
  return std::ranges::any_of(giving_back_, [&](RequestId number) {
    const auto asking = asking_.find(number);
    return asking != asking_.end() && is_task_key(asking->second.request.pattern);
  });
}

Status OwnClaims::ask(const ClaimCommand& command, RequestId number, Instant now) {
  if (Status valid = check(command); !valid) return valid;
  const bool takes = command.verb == ClaimVerb::kTake;
  if (asking_.size() >= limits::kClaims)
    return failed(Code::kOverloaded, "too many pending claim requests; retry later");
  Asking asking;
  asking.request = command;
  asking.request.request = number;
  asking.request.wait_millis =
      takes ? std::clamp<std::int64_t>(command.wait_millis, 0, limits::kClaimMillisMax) : 0;
  if (!takes) asking.request.can.clear();
  asking.request.count = std::min(command.count, prefetched_.window());
  asking.command = command.request;
  asking.renews = command.renews;
  asking.keeps_place = command.keeps_place;
  asking.resend_at = now;
  asking.timeout = command.timeout;
  asking.deadline = now + asking.timeout + Millis{asking.request.wait_millis};
  const auto own = held_.find(command.pattern);
  const auto lost = lost_.find(command.pattern);
  if (command.verb == ClaimVerb::kRelease && lost != lost_.end()) {
    // It is known to be over; who releases it knows it too from now on.
    if (own == held_.end() && !command.token) asking.request.token = lost->second;
    lost_.erase(lost);
  }
  if (command.verb == ClaimVerb::kRelease) give_up_place(command.pattern, asking.request.token);
  if (!takes && !asking.request.token) {
    if (own == held_.end())
      return failed(Code::kDenied,
                    fmt::format("this agent does not hold '{}'; {}", command.pattern,
                                is_path_claim(command.pattern) &&
                                        std::ranges::any_of(std::views::keys(held_), is_path_list)
                                    ? "of paths that were claimed together, give the whole list"
                                    : "take it first"));
    asking.request.token = own->second.token;
  }
  if (own != held_.end() && own->second.token == asking.request.token &&
      (command.verb == ClaimVerb::kRelease || command.verb == ClaimVerb::kHandover))
    own->second.leaving = true;
  asking.announces = command.verb == ClaimVerb::kRenew && own != held_.end() && own->second.ahead;
  if (asking.announces) own->second.announced = true;
  asking.request.order = ++last_order_;
  asking_.emplace(number, std::move(asking));
  return {};
}

RequestId OwnClaims::withdraw(RequestId command, RequestId number, Instant now,
                              std::vector<Delivery>& told) {
  const auto found =
      std::ranges::find(asking_, command, [](const auto& one) { return one.second.command; });
  if (found == asking_.end()) return {};
  const RequestId asked = found->first;
  const Change granted = std::move(found->second.record);
  asking_.erase(found);
  if (!granted.record) abandon(asked);
  // As if the record of the grant came only now.
  if (granted.record) told = on_record(granted, number, now);
  return asked;
}

std::vector<ClaimRequest> OwnClaims::to_send(Instant now) {
  std::vector<ClaimRequest> requests;
  for (auto& [number, asking] : asking_) {
    if (now < asking.resend_at || asking.paused) continue;
    asking.paused = asking.request.after != OwnThrough{};
    asking.standing = false;
    asking.sent.push_back(now);
    asking.resend_at = now + kResend;
    requests.push_back(asking.request);
    // A restarted coordinator must not start the whole wait again.
    if (std::int64_t& wait = requests.back().wait_millis; wait > 0)
      wait = std::clamp<std::int64_t>(((asking.deadline - now) - asking.timeout).count, 1, wait);
  }
  std::ranges::stable_sort(requests, {}, &ClaimRequest::order);
  return requests;
}

void OwnClaims::come_back(RequestId request, Instant at) {
  const auto asking = asking_.find(request);
  if (asking == asking_.end()) return;
  asking->second.resend_at = at;
  if (!asking->second.sent.empty()) asking->second.sent.pop_front();
}

void OwnClaims::unchain(RequestId request, Instant now) {
  const auto asking = asking_.find(request);
  if (asking == asking_.end()) return;
  asking->second.paused = false;
  asking->second.request.after = {};
  asking->second.deadline = std::max(asking->second.deadline, now + asking->second.timeout);
}

void OwnClaims::ask_again(Instant now) {
  for (auto& [number, asking] : asking_) {
    asking.resend_at = now;
    asking.sent.clear();  // an answer to the earlier session is not heard any more
  }
  for (auto& [pattern, place] : places_) place.renew_at = now;
}

void OwnClaims::stop_repeating(RequestId take) {
  const auto found = asking_.find(take);
  if (found == asking_.end() || !is_task_key(found->second.request.pattern)) return;
  Asking& asking = found->second;
  asking.standing = true;
  // The notice of its timeout may be lost.
  asking.resend_at = std::max(asking.resend_at, asking.deadline + (kResend - asking.timeout));
}

void OwnClaims::resume_repeating(RequestId take, Instant now) {
  const auto asking = asking_.find(take);
  if (asking != asking_.end() && std::exchange(asking->second.standing, false))
    asking->second.resend_at = std::min(asking->second.resend_at, now + kResend);
}

void OwnClaims::resume_repeating_except(const std::set<RequestId>& in_line, Instant now) {
  for (auto& [number, asking] : asking_)
    if (asking.standing && !in_line.contains(number)) asking.resend_at = now;
}

void OwnClaims::renew_early(Instant now) {
  for (auto& [pattern, own] : held_)
    if (own.renew_at != Instant::never()) own.renew_at = now;
}

std::vector<Delivery> OwnClaims::lose_granted_after(Revision kept) {
  std::vector<Delivery> told;
  std::erase_if(held_, [&](const auto& one) {
    const auto& [pattern, own] = one;
    if (own.granted_at <= kept) return false;
    if (!own.leaving) lose(pattern, own, "the coordinator's store no longer has it", told);
    return true;
  });
  return told;
}

void OwnClaims::lose(const std::string& pattern, const Own& own, std::string why,
                     std::vector<Delivery>& told) {
  keep_place(pattern, own, why);
  if (own.reports > 0) {
    reports_.defer_loss(pattern, {own.token, own.reports, own.since, std::move(why)});
  } else {
    tell_lost(pattern, own.token, std::move(why), told);
  }
}

void OwnClaims::tell_lost(const std::string& pattern, FenceToken token, std::string why,
                          std::vector<Delivery>& told) {
  if (lost_.size() < limits::kClaims) lost_.insert_or_assign(pattern, token);
  told.emplace_back(ClaimLost{pattern, token, std::move(why)});
}

void OwnClaims::renew(const std::string& pattern, Own& own, RequestId number, Instant now) {
  own.renew_at = Instant::never();
  own.prefetched = false;
  ask_renewal(pattern, own.token, own.lasts_until, number, now);
  asking_.at(number).request.unstarted = own.ahead && !own.announced;
}

void OwnClaims::ask_renewal(const std::string& pattern, FenceToken token, Instant deadline,
                            RequestId number, Instant now) {
  Asking asking;
  asking.request.request = number;
  asking.request.verb = ClaimVerb::kRenew;
  asking.request.pattern = pattern;
  asking.request.token = token;
  asking.resend_at = now;
  asking.deadline = deadline;
  asking_.emplace(number, std::move(asking));
}

void OwnClaims::give_back(const std::string& pattern, FenceToken token, Instant deadline,
                          RequestId number, Instant now) {
  Asking back;
  back.request.request = number;
  back.request.verb = ClaimVerb::kRelease;
  back.request.pattern = pattern;
  back.request.token = token;
  back.request.keeps_checkpoint = true;
  back.resend_at = now;
  back.deadline = deadline;
  std::erase_if(giving_back_, [this](RequestId over) { return !asking_.contains(over); });
  giving_back_.insert(number);
  asking_.emplace(number, std::move(back));
}

bool OwnClaims::gives(const std::string& pattern, FenceToken token) const {
  return std::ranges::any_of(asking_, [&](const auto& one) {
    const ClaimRequest& request = one.second.request;
    return (request.verb == ClaimVerb::kRelease || request.verb == ClaimVerb::kHandover) &&
           request.pattern == pattern && request.token == token;
  });
}

// If a grant takes longer to arrive than it lasts, each further one would too.
Instant OwnClaims::timeout_of(const Asking& asking) const {
  const bool waits = asking.command && !asking.grant_expired;
  return waits ? std::max(asking.deadline, transfers_until_) : asking.deadline;
}

std::vector<Delivery> OwnClaims::tick(Instant now, const std::function<RequestId()>& number) {
  std::vector<Delivery> told;
  std::vector<Change> granted;
  return_prefetched(now, number);
  for (auto at = asking_.begin(); at != asking_.end();) {
    if (now < timeout_of(at->second)) {
      ++at;
      continue;
    }
    const Asking asking = std::move(at->second);
    at = asking_.erase(at);
    if (asking.record.record)
      granted.push_back(asking.record);
    else if (asking.request.verb == ClaimVerb::kTake)
      abandon(asking.request.request);
    // It may have been given away or not: if it turns out to be gone, that is told.
    const auto own = held_.find(asking.request.pattern);
    if (own != held_.end() && own->second.token == asking.request.token)
      own->second.leaving = gives(asking.request.pattern, own->second.token);
    if (!asking.command) continue;
    ClaimResult result;
    result.pattern = asking.request.pattern;
    result.code = asking.trouble.empty() ? Code::kTimeout : Code::kUnavailable;
    result.text = !asking.trouble.empty() ? asking.trouble
                  : asking.request.verb == ClaimVerb::kTake
                      ? "the coordinator did not answer in time; a late grant will be released"
                      : "the coordinator did not answer in time; the claim may still be held";
    told.emplace_back(ClaimDone{asking.command, asking.request.verb, std::move(result)});
  }
  // Whoever asked has given up: as if its record came only now.
  for (const Change& one : granted)
    for (Delivery& delivery : on_record(one, number(), now)) told.push_back(std::move(delivery));
  for (auto at = held_.begin(); at != held_.end();) {
    const Own& own = at->second;
    if (now < std::min(own.lasts_until, own.deadline)) {
      ++at;
      continue;
    }
    lose(at->first, own,
         own.deadline <= own.lasts_until ? kDeadlinePassed
         : own.renews                    ? "it could not be renewed before it expired"
                                         : "it expired",
         told);
    at = held_.erase(at);
  }
  return told;
}

std::vector<Delivery> OwnClaims::end(const Error& why) {
  std::vector<Delivery> told;
  for (const auto& [number, asking] : std::exchange(asking_, {}))
    if (asking.command) told.emplace_back(CommandFailed{asking.command, why});
  held_.clear();
  places_.clear();
  prefetched_ = {};
  reports_ = {};
  return told;
}

Instant OwnClaims::next_wake(bool attached) const {
  Instant wake = prefetched_.next_wake();
  for (const auto& [number, asking] : asking_) {
    wake = std::min(wake, timeout_of(asking));
    if (attached && !asking.paused) wake = std::min(wake, asking.resend_at);
  }
  for (const auto& [pattern, own] : held_) {
    wake = std::min({wake, own.lasts_until, own.deadline});
    if (attached && !own.leaving) wake = std::min(wake, own.renew_at);
  }
  if (attached)
    for (const auto& [pattern, place] : places_) wake = std::min(wake, place.renew_at);
  return wake;
}

bool OwnClaims::idle() const {
  return std::ranges::none_of(asking_,
                              [](const auto& one) { return one.second.command.value() != 0; });
}

Result<FenceToken> OwnClaims::fence_of(const std::vector<Entry>& entries) const {
  FenceToken fence;
  if (held_.empty() && lost_.empty()) return fence;
  // One that was taken since covers the key anew.
  const auto held_since = [&](std::string_view key, FenceToken lost) {
    return std::ranges::any_of(held_, [&](const auto& one) {
      return one.second.token > lost && claim_covers(one.first, key);
    });
  };
  for (const Entry& entry : entries)
    for (const auto& [pattern, token] : lost_)
      if (claim_covers(pattern, entry.key.value()) && !held_since(entry.key.value(), token))
        return token;
  for (const Entry& entry : entries)
    for (const auto& [pattern, own] : held_) {
      if (!claim_covers(pattern, entry.key.value())) continue;
      if (fence && fence != own.token)
        return failed(Code::kRejected,
                      fmt::format("the keys are under two claims of this agent, including '{}'; a "
                                  "write carries one fencing token, so split it",
                                  pattern));
      fence = own.token;
    }
  return fence;
}

}  // namespace waggle
