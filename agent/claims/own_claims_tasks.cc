// What only claims on tasks need: prefetching, the places of cancelled tasks, and reports.

#include <algorithm>
#include <utility>

#include "agent/claims/own_claims.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "protocol/calls/claim_end.h"

namespace waggle {

std::optional<ClaimDone> OwnClaims::take_prefetched(const ClaimCommand& command, Instant now) {
  std::optional<PrefetchedTasks::Task> task = prefetched_.take(command, now);
  if (!task) return std::nullopt;
  ClaimResult result;
  result.pattern = std::move(task->grant.pattern);
  result.token = task->grant.token;
  result.ttl_millis = task->ttl_millis;
  result.revision = task->since;
  result.swarm = task->swarm;
  result.task = Register{ContentType::kJson, std::move(task->grant.document)};
  lost_.erase(result.pattern);
  reports_.forget(result.pattern);
  Instant renew_at = now + Millis{limits::kAnnounceStartMillis};
  if (command.ahead)
    renew_at = command.renews ? now + Millis{result.ttl_millis / 3} : Instant::never();
  held_[result.pattern] = {.token = result.token,
                           .ttl_millis = result.ttl_millis,
                           .since = result.revision,
                           .renews = command.renews,
                           .renew_at = renew_at,
                           .lasts_until = task->requested_at + Millis{result.ttl_millis},
                           .keeps_place = command.keeps_place,
                           .started = now,
                           .prefetched = true,
                           .ahead = command.ahead,
                           .granted_at = result.revision};
  return ClaimDone{command.request, ClaimVerb::kTake, std::move(result)};
}

void OwnClaims::return_prefetched(Instant now, const std::function<RequestId()>& number,
                                  std::string_view wanted) {
  if (!wanted.empty()) prefetched_.invalidate(wanted);
  for (const PrefetchedTasks::Task& task : prefetched_.take_due(now))
    give_back(task.grant.pattern, task.grant.token, now + Millis{task.ttl_millis}, number(), now);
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

std::int64_t OwnClaims::reports(const Mutation& mutation, Instant now) {
  const std::string& key = mutation.entries.front().key.value();
  if (!is_task_key(key) || cancels_task(mutation) ||
      keeps_task_claim(task_write_of(mutation.entries.front())))
    return 0;
  give_up_place(key, mutation.fence);
  const auto own = held_.find(key);
  if (own == held_.end() || own->second.token != mutation.fence) return 0;
  ++own->second.reports;
  // A caller takes tasks ahead only while they are short.
  prefetched_.note_work(own->second.ahead ? Millis{0} : now - own->second.started);
  // The report makes it needless to announce the start.
  if (own->second.prefetched)
    own->second.renew_at = own->second.started + Millis{own->second.ttl_millis / 3};
  return own->second.ttl_millis;
}

std::vector<Delivery> OwnClaims::reported(const Mutation& mutation, const Outcome& outcome) {
  std::vector<Delivery> told;
  const std::string& key = mutation.entries.front().key.value();
  if (!is_task_key(key) || keeps_task_claim(task_write_of(mutation.entries.front()))) return told;
  const auto own = held_.find(key);
  const bool ends = own != held_.end() &&
                    ends_task_claim(mutation, outcome, own->second.token, own->second.since);
  if (cancels_task(mutation)) {
    if (!ends) return told;
    // The work may still run in another thread, so notify it like any other worker.
    ClaimResult notice;
    notice.pattern = key;
    notice.token = own->second.token;
    notice.text = kTaskCancelled;
    return on_revoked(notice);
  }
  if (ends) {
    const FenceToken token = own->second.token;
    held_.erase(own);
    if (!is_report_under(mutation, token))
      tell_lost(key, token, "the task was reopened or replaced", told);
  } else if (own != held_.end() && own->second.token == mutation.fence && own->second.reports > 0) {
    --own->second.reports;
  }
  if (std::optional<TaskReports::Loss> loss = reports_.on_outcome(mutation, outcome))
    tell_lost(key, loss->token, std::move(loss->why), told);
  return told;
}

}  // namespace waggle
