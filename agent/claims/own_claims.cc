#include "agent/claims/own_claims.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "agent/answer_time.h"
#include "base/json/json_document.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "protocol/claim_end.h"
#include "protocol/shape.h"

namespace waggle {
namespace {

constexpr Millis kResend{1'000};
constexpr Millis kWorthWaiting{1'000};
constexpr Millis kAskForReturnedTask{10};

// Adds a task, or puts a dead one back to be open: of one that nobody holds.
bool opens(const Mutation& mutation) {
  const auto* put = std::get_if<PutOp>(&mutation.entries.front().op);
  if (put == nullptr) return false;
  const Result<Json> document = parse_json_document(put->bytes);
  if (!document || document->object() == nullptr) return false;
  const Json* const state = document->find("state");
  return state == nullptr || *state == Json("open");
}

bool cancels(const Mutation& mutation) {
  return std::holds_alternative<DeleteOp>(mutation.entries.front().op);
}

// Counts from the grant's arrival, so it is never earlier than the coordinator's deadline.
Instant attempt_deadline(const ClaimResult& grant, Instant arrived) {
  // Most tasks have none, and need not be parsed.
  if (!grant.task || !grant.task->bytes.contains("deadline_ms")) return Instant::never();
  const Result<Task> task = recover_task(task_id_of(grant.pattern), grant.task->bytes);
  return task && task->deadline_millis > 0 ? arrived + Millis{task->deadline_millis}
                                           : Instant::never();
}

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
  return asking != asking_.end() && asking->second.request.verb == ClaimVerb::kTake;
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
  asking.deadline = now + kClaimAnswerTime + Millis{asking.request.wait_millis};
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
  asking.request.order = ++last_order_;
  asking_.emplace(number, std::move(asking));
  return {};
}

std::optional<ClaimDone> OwnClaims::take_prefetched(const ClaimCommand& command, Instant now) {
  std::optional<PrefetchedTasks::Task> task = prefetched_.take(command, now);
  if (!task) return std::nullopt;
  ClaimResult result;
  result.pattern = std::move(task->grant.pattern);
  result.token = task->grant.token;
  result.ttl_millis = task->ttl_millis;
  result.revision = task->since;
  result.task = Register{ContentType::kJson, std::move(task->grant.document)};
  lost_.erase(result.pattern);
  unsettled_.erase(result.pattern);
  held_[result.pattern] = {.token = result.token,
                           .ttl_millis = result.ttl_millis,
                           .since = result.revision,
                           .renews = command.renews,
                           .renew_at = now + Millis{limits::kAnnounceStartMillis},
                           .lasts_until = task->requested_at + Millis{result.ttl_millis},
                           .keeps_place = command.keeps_place,
                           .started = now,
                           .prefetched = true};
  return ClaimDone{command.request, ClaimVerb::kTake, std::move(result)};
}

void OwnClaims::return_prefetched(Instant now, const std::function<RequestId()>& number,
                                  std::string_view wanted) {
  if (!wanted.empty()) prefetched_.invalidate(wanted);
  for (const PrefetchedTasks::Task& task : prefetched_.take_due(now))
    give_back(task.grant.pattern, task.grant.token, {}, now + Millis{task.ttl_millis}, number(),
              now);
}

RequestId OwnClaims::withdraw(RequestId command, RequestId number, Instant now,
                              std::vector<Delivery>& told) {
  const auto found =
      std::ranges::find(asking_, command, [](const auto& one) { return one.second.command; });
  if (found == asking_.end()) return {};
  const RequestId asked = found->first;
  const Change granted = std::move(found->second.record);
  asking_.erase(found);
  // As if the record of the grant came only now.
  if (granted.record) told = on_record(granted, number, now);
  return asked;
}

std::vector<Delivery> OwnClaims::on_revoked(const ClaimResult& notice) {
  std::vector<Delivery> told;
  prefetched_.invalidate(notice.pattern);
  const auto own = held_.find(notice.pattern);
  if (own == held_.end() || own->second.token != notice.token || own->second.leaving) return told;
  lose(notice.pattern, own->second, notice.text, told);
  held_.erase(own);
  return told;
}

std::vector<ClaimRequest> OwnClaims::to_send(Instant now) {
  std::vector<ClaimRequest> requests;
  for (auto& [number, asking] : asking_) {
    if (now < asking.resend_at || asking.paused) continue;
    asking.paused = asking.request.after != OwnThrough{};
    asking.sent.push_back(now);
    asking.resend_at = now + kResend;
    requests.push_back(asking.request);
    // A restarted coordinator must not start the whole wait again.
    if (std::int64_t& wait = requests.back().wait_millis; wait > 0)
      wait = std::clamp<std::int64_t>(((asking.deadline - now) - kClaimAnswerTime).count, 1, wait);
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
  asking->second.deadline = std::max(asking->second.deadline, now + kClaimAnswerTime);
}

void OwnClaims::ask_again(Instant now) {
  for (auto& [number, asking] : asking_) {
    asking.resend_at = now;
    asking.sent.clear();  // an answer to the earlier session is not heard any more
  }
  for (auto& [pattern, place] : places_) place.renew_at = now;
}

void OwnClaims::keep_place(const std::string& pattern, const Own& own, std::string_view why) {
  if (!own.keeps_place || own.leaving || own.reports > 0 || places_.size() >= limits::kClaims ||
      claim_end_cause(why) != ClaimEndCause::kCancelled)
    return;
  const Millis interval{std::max(own.ttl_millis, limits::kTaskStopMillis) / 3};
  places_.insert_or_assign(pattern, Place{own.token, interval, Instant{0}});
}

void OwnClaims::give_up_place(const std::string& pattern, FenceToken token) {
  if (const auto place = places_.find(pattern);
      place != places_.end() && place->second.token == token)
    places_.erase(place);
}

// The coordinator refuses the renewal, but extends the place.
void OwnClaims::renew_place(const std::string& pattern, Place& place, RequestId number,
                            Instant now) {
  place.renew_at = now + place.interval;
  ask_renewal(pattern, place.token, place.renew_at, number, now);
}

void OwnClaims::lose(const std::string& pattern, const Own& own, std::string why,
                     std::vector<Delivery>& told) {
  keep_place(pattern, own, why);
  if (own.reports > 0) {
    unsettled_.insert_or_assign(pattern,
                                Unsettled{own.token, own.reports, own.since, std::move(why)});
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

OwnClaims::Asking* OwnClaims::asking_for(const Claim& claim) {
  if (const auto by = asking_.find(claim.asked); by != asking_.end()) return &by->second;
  // Who asks for it by its name is answered with it, whatever it was granted for.
  const auto found = std::ranges::find_if(asking_, [&](const auto& one) {
    const ClaimRequest& request = one.second.request;
    return request.verb == ClaimVerb::kTake && request.pattern == claim.pattern;
  });
  return found == asking_.end() ? nullptr : &found->second;
}

void OwnClaims::give_back(const std::string& pattern, FenceToken token,
                          std::optional<Register> checkpoint, Instant deadline, RequestId number,
                          Instant now) {
  Asking back;
  back.request.request = number;
  back.request.verb = ClaimVerb::kRelease;
  back.request.pattern = pattern;
  back.request.token = token;
  back.request.keeps_checkpoint = true;
  // An older coordinator discards the checkpoint of a release that brings none, and takes this one
  // unless it remembers a renewal with a higher order.
  back.request.checkpoint = std::move(checkpoint);
  back.request.order = 1;
  back.resend_at = now;
  back.deadline = deadline;
  std::erase_if(giving_back_, [this](RequestId over) { return !asking_.contains(over); });
  giving_back_.insert(number);
  asking_.emplace(number, std::move(back));
}

// The take is repeated on its usual timer, which gives the release time to arrive.
void OwnClaims::decline(const ClaimResult& grant, RequestId number, Instant now) {
  const auto take = asking_.find(grant.request);
  if (take == asking_.end()) return;
  if (!take->second.sent.empty()) take->second.sent.pop_front();
  if (gives(grant.pattern, grant.token)) return;
  give_back(grant.pattern, grant.token, grant.checkpoint, now + Millis{grant.ttl_millis}, number,
            now);
}

bool OwnClaims::gives(const std::string& pattern, FenceToken token) const {
  return std::ranges::any_of(asking_, [&](const auto& one) {
    const ClaimRequest& request = one.second.request;
    return (request.verb == ClaimVerb::kRelease || request.verb == ClaimVerb::kHandover) &&
           request.pattern == pattern && request.token == token;
  });
}

std::vector<Delivery> OwnClaims::on_result(const ClaimResult& result, Instant arrived,
                                           Instant now) {
  std::vector<Delivery> told;
  const auto found = asking_.find(result.request);
  if (found == asking_.end()) return told;
  Asking& asking = found->second;
  // Safety: the time of a claim counts from the first sending that this may be the answer to.
  // Answers come in the order of the sendings, of which some may be lost.
  Instant sent;
  if (!asking.sent.empty()) {
    sent = asking.sent.front();
    asking.sent.pop_front();
  }
  // The request reached the coordinator before the preceding write was decided.
  if (result.code == Code::kGap) {
    asking.resend_at = now;
    return told;
  }
  if (result.place > 0) {
    if (!std::exchange(asking.waited, true))
      told.emplace_back(ClaimWaits{asking.command, result.pattern, result.place, result.text});
    return told;
  }
  // This agent stood still: it lost its place in line, or what was granted ended meanwhile.
  const Millis left = (asking.deadline - now) - kClaimAnswerTime;
  const bool takes = asking.request.verb == ClaimVerb::kTake;
  const bool place_lost = result.code == Code::kTimeout && left > kWorthWaiting;
  // It may be the answer to an earlier sending, whose time is over: a later one tells.
  const bool maybe_over = asking.request.wait_millis <= 0 && !asking.sent.empty() &&
                          sent + Millis{result.ttl_millis} <= now;
  // The answer has waited for the replica, perhaps for too long to renew the grant in time.
  const Instant lasts_until =
      asking.request.wait_millis > 0
          ? arrived + Millis{std::min(result.ttl_millis, limits::kUnconfirmedClaimMillis)}
          : sent + Millis{result.ttl_millis};
  const bool outlasted = arrived < now && lasts_until - now <= now - arrived;
  const bool of_before = result.token < asking.granted || maybe_over || outlasted;
  if (takes && (place_lost || (result.code == Code::kCommitted && of_before))) {
    asking.request.wait_millis = std::max<std::int64_t>(left.count, 0);
    asking.grant_expired = asking.grant_expired || maybe_over;
    asking.resend_at = now;
    return told;
  }
  // Another worker may still return a task that it has prefetched.
  if (asking.request.count > 0 && result.code == Code::kNotFound &&
      result.ttl_millis > -left.count) {
    asking.resend_at = now + kAskForReturnedTask;
    return told;
  }
  // It can't be done at present: asked again, until its time is over.
  if (result.code == Code::kUnavailable) {
    asking.trouble = result.text;
    return told;
  }
  const Asking done = std::move(asking);
  asking_.erase(found);
  settle(done, result, sent, arrived, told);
  return told;
}

void OwnClaims::settle(const Asking& asking, const ClaimResult& result, Instant sent,
                       Instant arrived, std::vector<Delivery>& told) {
  // Of a task it is only known with the answer which one it is.
  const ClaimVerb verb = asking.request.verb;
  const bool took = verb == ClaimVerb::kTake && result.code == Code::kCommitted;
  const std::string& pattern = took ? result.pattern : asking.request.pattern;
  const auto own = held_.find(pattern);
  const bool of_it = own != held_.end() && own->second.token == asking.request.token;
  const bool stale = result.reason == Reason::kStaleToken;
  // What was given away as it was meant to be is not lost.
  const bool released = verb == ClaimVerb::kRelease && stale;
  const bool done = result.code == Code::kCommitted &&
                    (verb == ClaimVerb::kRelease || verb == ClaimVerb::kHandover);
  const bool given = asking.command && (released || done);
  if (const auto lost = lost_.find(pattern);
      given && lost != lost_.end() && lost->second == asking.request.token)
    lost_.erase(lost);
  if (const auto gone = unsettled_.find(pattern);
      asking.command && gone != unsettled_.end() && gone->second.token == asking.request.token) {
    // Who asked is told now.
    const Unsettled last = gone->second;
    if (given || stale) unsettled_.erase(gone);
    if (!given && stale) tell_lost(pattern, last.token, last.why, told);
  }
  if (result.code == Code::kCommitted) {
    switch (verb) {
      case ClaimVerb::kTake: {
        // To who may have waited in line it was given for a short time only: the renewal brings the
        // whole, also where the application renews it from then on. So it does where the time may
        // count from an earlier sending than it has to.
        const bool waited = asking.request.wait_millis > 0;
        const std::int64_t first =
            waited ? std::min(result.ttl_millis, limits::kUnconfirmedClaimMillis)
                   : result.ttl_millis;
        Instant renew_at = Instant::never();
        if (asking.renews) renew_at = arrived + Millis{result.ttl_millis / 3};
        if (waited || !asking.sent.empty()) renew_at = arrived;
        lost_.erase(pattern);
        unsettled_.erase(pattern);
        held_[pattern] = {.token = result.token,
                          .ttl_millis = result.ttl_millis,
                          .since = result.revision,
                          .renews = asking.renews,
                          .leaving = gives(pattern, result.token),
                          .renew_at = renew_at,
                          .lasts_until = (waited ? arrived : sent) + Millis{first},
                          .keeps_place = asking.keeps_place,
                          .deadline = attempt_deadline(result, arrived),
                          .started = arrived};
        prefetched_.erase(pattern);
        prefetched_.add_grants(asking.request, result, sent);
        break;
      }
      case ClaimVerb::kRenew:
        if (!of_it) break;
        own->second.ttl_millis = result.ttl_millis;
        own->second.since = std::max(own->second.since, result.revision);
        own->second.lasts_until = sent + Millis{result.ttl_millis};
        if (own->second.renews)
          own->second.renew_at = std::max(arrived, sent + Millis{result.ttl_millis / 3});
        break;
      case ClaimVerb::kRelease:
      case ClaimVerb::kHandover:
        if (!of_it) break;
        // Given back by this class itself before the application was told that it holds it.
        if (!asking.command) tell_lost(pattern, own->second.token, "it was released", told);
        held_.erase(own);
        break;
    }
  } else if (of_it && stale) {
    // Who asked is told now; else a report that is under way says whether it is lost.
    if (verb != ClaimVerb::kRelease && asking.command) {
      keep_place(pattern, own->second, result.text);
      tell_lost(pattern, own->second.token, result.text, told);
    } else if (!asking.command) {
      lose(pattern, own->second, result.text, told);
    }
    held_.erase(own);
  } else if (of_it) {
    own->second.leaving = gives(pattern, own->second.token);
  }
  if (!asking.command) return;
  told.emplace_back(ClaimDone{asking.command, verb, result});
  // Of a refusal: which one was meant.
  if (result.code != Code::kCommitted)
    get_as<ClaimDone>(told.back()).result.token = asking.request.token;
}

void OwnClaims::settle_given(const std::string& pattern, FenceToken token, const Record& record,
                             const std::optional<Claim>& now, std::vector<Delivery>& told) {
  for (auto at = asking_.begin(); at != asking_.end();) {
    const Asking& asking = at->second;
    const ClaimVerb verb = asking.request.verb;
    const bool gives = verb == ClaimVerb::kRelease || verb == ClaimVerb::kHandover;
    if (!gives || asking.request.pattern != pattern || asking.request.token != token) {
      ++at;
      continue;
    }
    ClaimResult result;
    result.pattern = pattern;
    result.token = token;
    result.revision = record.version;
    if (verb == ClaimVerb::kHandover) {
      if (now && now->handed_by == self_.agent && now->holder.agent == asking.request.to) {
        result.token = now->token;
      } else {
        result.code = Code::kDenied;
        result.reason = Reason::kStaleToken;
        result.text = "the claim ended before it was handed over";
      }
    }
    // What was given away as it was meant to be is not lost, whatever became of a report.
    if (const auto gone = unsettled_.find(pattern);
        result.code == Code::kCommitted && gone != unsettled_.end() && gone->second.token == token)
      unsettled_.erase(gone);
    if (asking.command) told.emplace_back(ClaimDone{asking.command, verb, std::move(result)});
    at = asking_.erase(at);
  }
}

std::vector<Delivery> OwnClaims::on_record(const Change& change, RequestId number, Instant now) {
  std::vector<Delivery> told;
  const std::string pattern(pattern_of(change.key.value()));
  const Record& record = *change.record;
  const std::optional<Claim> claim = claim_of(change.key, record);
  const bool mine = claim && claim->holder == self_;
  prefetched_.invalidate(pattern);
  const auto own = held_.find(pattern);
  if (own != held_.end()) {
    if (record.version <= own->second.since) return told;  // of before it was held
    if (mine && claim->token == own->second.token) {
      own->second.since = record.version;
      return told;
    }
    const auto ended = record.metadata.find("ended");
    if (!own->second.leaving)
      lose(pattern, own->second,
           claim ? fmt::format("{} holds it now, under token {}", claim->holder.agent.value(),
                               claim->token.value())
           : ended != record.metadata.end() ? ended->second
                                            : "it ended",
           told);
    settle_given(pattern, own->second.token, record, claim, told);
    held_.erase(own);
  }
  if (!mine) return told;
  if (Asking* asking = asking_for(*claim)) {
    if (claim->token >= asking->granted) {
      asking->granted = claim->token;
      asking->record = change;
    }
    return told;
  }
  // Taken for lost by the own clock, and a report is under way that may come in time.
  const auto unsettled = unsettled_.find(pattern);
  if (unsettled != unsettled_.end() && unsettled->second.token == claim->token) return told;
  if (claim->prefetched && !lost_.contains(pattern) && !gives(pattern, claim->token)) {
    prefetched_.add(pattern, claim->token, claim->ttl_millis, record.version, now);
    return told;
  }
  if (claim->handed_by.empty()) {
    // Granted after this agent gave up waiting.
    give_back(pattern, claim->token, checkpoint_of(&record), now + Millis{claim->ttl_millis},
              number, now);
    return told;
  }
  // How long it has been on its way is not known: the renewal tells.
  held_[pattern] = {claim->token,
                    claim->ttl_millis,
                    record.version,
                    true,
                    false,
                    0,
                    now,
                    now + Millis{claim->ttl_millis}};
  lost_.erase(pattern);
  unsettled_.erase(pattern);
  told.emplace_back(ClaimGained{pattern, claim->token, claim->handed_by, checkpoint_of(&record)});
  return told;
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
    if (asking.record.record) granted.push_back(asking.record);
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
  unsettled_.clear();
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

std::int64_t OwnClaims::reports(const Mutation& mutation, Instant now) {
  const std::string& key = mutation.entries.front().key.value();
  if (!is_task_key(key) || cancels(mutation)) return 0;
  give_up_place(key, mutation.fence);
  const auto own = held_.find(key);
  if (own == held_.end() || own->second.token != mutation.fence) return 0;
  ++own->second.reports;
  prefetched_.note_work(now - own->second.started);
  // The report makes it needless to announce the start.
  if (own->second.prefetched)
    own->second.renew_at = own->second.started + Millis{own->second.ttl_millis / 3};
  return own->second.ttl_millis;
}

std::vector<Delivery> OwnClaims::reported(const Mutation& mutation, const Outcome& outcome) {
  std::vector<Delivery> told;
  const std::string& key = mutation.entries.front().key.value();
  if (!is_task_key(key)) return told;
  if (cancels(mutation)) {
    // The work goes on, perhaps in another thread, so it is told like any other worker.
    const auto own = held_.find(key);
    if (own == held_.end() || outcome.code != Code::kCommitted ||
        outcome.revision <= own->second.since)
      return told;
    ClaimResult notice;
    notice.pattern = key;
    notice.token = own->second.token;
    notice.text = kTaskCancelled;
    return on_revoked(notice);
  }
  // Whatever else is committed to the key of a task that is held ends its claim.
  const auto ends = [&](Revision since) {
    return outcome.code == Code::kCommitted && outcome.revision > since;
  };
  // A report brings its token. Without it, or where it opens the task, the commit was of a task
  // that nobody held any more: the claim was over before, and nobody has said so yet.
  const auto was_over = [&](FenceToken token) {
    return mutation.fence != token || opens(mutation);
  };
  const auto own = held_.find(key);
  if (own != held_.end() && ends(own->second.since)) {
    const FenceToken token = own->second.token;
    held_.erase(own);
    if (was_over(token)) tell_lost(key, token, "the task was reopened or replaced", told);
  } else if (own != held_.end() && own->second.token == mutation.fence && own->second.reports > 0) {
    --own->second.reports;
  }
  const auto gone = unsettled_.find(key);
  if (gone == unsettled_.end()) return told;
  if (ends(gone->second.since)) {
    const Unsettled last = gone->second;
    unsettled_.erase(gone);
    if (was_over(last.token)) tell_lost(key, last.token, last.why, told);
  } else if (gone->second.token == mutation.fence && --gone->second.reports <= 0) {
    const Unsettled last = gone->second;
    unsettled_.erase(gone);
    tell_lost(key, last.token, last.why, told);
  }
  return told;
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
