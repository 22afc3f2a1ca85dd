#include "coordinator/tasks/task_assignment.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/glob.h"
#include "base/json/document_fields.h"
#include "base/json/json_document.h"
#include "base/text.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

// A worker cannot renew its claim until the grant has arrived, so it fetches further results later.
constexpr std::size_t kPromptResultsBytes = std::size_t{32} << 10;
constexpr std::size_t kPrefetchedTaskBytes = std::size_t{4} << 10;

}  // namespace

ClaimResult TaskAssignment::take(const Session& session, const ClaimRequest& request) {
  timers_.follow_wall_clock();
  WaitingClaim wanted;
  wanted.wanted = requested_claim(session, request);
  wanted.session = session.id;
  wanted.request = request.request;
  wanted.heard = step_.now();
  wanted.until = step_.now() +
                 Millis{std::clamp<std::int64_t>(request.wait_millis, 0, limits::kClaimMillisMax)};
  wanted.can.insert(request.can.begin(), request.can.end());
  // The request may be a retry, or name a task that the worker already holds.
  const auto taken = assignments_.find({wanted.wanted.holder, request.request});
  const Claim* held = claims_.table().find(
      taken != assignments_.end() ? task_key(taken->second).value() : request.pattern);
  if (held != nullptr && !held->stopping && held->holder == wanted.wanted.holder) {
    if (!timers_.is_overdue(*held)) return attach_document(session, claims_.extend(*held));
    step_.count("tasks_past_deadline");
    claims_.revoke(std::string(held->pattern), kDeadlinePassed);
  }
  timers_.expire_tasks();
  const auto id = queue_.next(request.pattern, wanted.can, step_.now());
  const std::optional<ClaimResult> refusal = id ? assignment_refusal() : std::nullopt;
  if (refusal && continues_trees(*refusal))
    if (const auto of_tree = queue_.next(request.pattern, wanted.can, step_.now(), true)) {
      queue_.line().stop_waiting(wanted.wanted.holder, request.request);
      return assign(session, wanted, *of_tree);
    }
  if (request.wait_millis > 0 && (!id || refusal))
    return wait_in_line(session, std::move(wanted), refusal);
  queue_.line().stop_waiting(wanted.wanted.holder, request.request);
  if (refusal) return *refusal;
  if (id) {
    // A crash in the next task could lose this one's report, which must not make it dead.
    const Task& task = table_.active().find(*id)->second;
    return assign(
        session, wanted, *id,
        task.attempts < task.retries ? std::min(request.count, limits::kTasksPerRequest) : 1);
  }
  ClaimResult none = claim_refusal(
      Code::kNotFound, Reason::kNone,
      fmt::format(
          "no ready task{} matches this worker (capabilities: {}); an open task may be "
          "waiting for a dependency, its start time or a place in its group, or need a "
          "capability that this worker has not declared in the argument 'can'",
          request.pattern == std::string(kTaskKeys) + '*' ? "" : " in '" + request.pattern + "'",
          wanted.can.empty() ? "none" : fmt::format("{}", fmt::join(wanted.can, ", "))));
  explain_held_back(wanted, none);
  // A prefetched task may be returned soon, so the worker should ask again for this long.
  if (request.count > 0 && claims_.table().prefetched_by_others(wanted.wanted))
    none.ttl_millis = 2 * limits::kPrefetchMillis;
  return none;
}

std::optional<ClaimResult> TaskAssignment::assignment_refusal() const {
  if (const Status room = claims_.table().room_for(claim_on(kTaskKeys)); !room)
    return claim_refusal(room.error().code, Reason::kNone, room.error().text);
  if (const std::optional<Outcome> paused = ledger_.capacity().check_assignment())
    return claim_refusal(Code::kUnavailable, paused->reason, paused->text);
  if (restores_.awaits_workers())
    return claim_refusal(Code::kUnavailable, Reason::kNone,
                         "the store was just restored, so tasks wait a few seconds for the workers "
                         "to report what they had completed");
  return std::nullopt;
}

// Only the end of a tree frees its records.
bool TaskAssignment::continues_trees(const ClaimResult& refusal) const {
  return refusal.reason == Reason::kStateFull && !restores_.awaits_workers() &&
         ledger_.capacity().has_room_for(Purpose::kProgress);
}

ClaimResult TaskAssignment::wait_in_line(const Session& worker, WaitingClaim wanted,
                                         const std::optional<ClaimResult>& obstacle) {
  Millis interval = kStandingWaitInterval;
  if (worker.role != Role::kClient) {
    interval = std::max(kWaitRepeatInterval, Millis{step_.options().beat.interval_millis});
    if (!worker.waits) step_.sessions().by_id(worker.id)->waits = std::make_shared<StandingWaits>();
  }
  // A worker whose time is over repeats its request with the shortest wait.
  const bool last_try = wanted.until <= step_.now() + Millis{1};
  ClaimResult result;
  result.text = obstacle ? obstacle->text : "no task is ready";
  const auto place =
      queue_.line().wait(std::move(wanted), interval, obstacle.has_value(), worker.waits);
  if (!place && last_try) return claim_refusal(Code::kTimeout, Reason::kNone, result.text);
  // An interim answer keeps the worker asking.
  if (!place) result.text += "; the line of workers is full, so this one keeps asking";
  result.place = static_cast<std::uint32_t>(place.value_or(queue_.line().size() + 1));
  return result;
}

std::vector<RequestId> TaskAssignment::on_heartbeat(const Session& session) {
  if (!session.waits) return {};
  queue_.line().keep_alive(*session.waits, step_.now());
  return session.waits->requests;
}

// A prefetched task may have to wait, and a crash just after its start costs no attempt. So this
// takes only small tasks that occupy nothing while they wait and would be retried anyway.
std::optional<PrefetchedTask> TaskAssignment::prefetch(const Session& worker,
                                                       const WaitingClaim& wanted) {
  const std::optional<std::string> id = queue_.next(wanted.wanted.pattern, wanted.can, step_.now());
  if (!id || attempts_.was_lost_prefetched(*id)) return std::nullopt;
  const Task& task = table_.active().find(*id)->second;
  const Key key = task_key(*id);
  if (task.deadline_millis > 0 || !task.group.empty() || task.attempts > 0 || task.retries == 0 ||
      task.expires_wall_millis > 0 || !task.after.empty() || !task.parent.empty() || task.budget ||
      !task.fair.empty() || !worker.rights->allows(Act::kWrite, key.value()) ||
      checkpoint_of(ledger_.find(claim_key(key.value())).get()))
    return std::nullopt;
  // If the reply is lost, only the claim's record tells the worker to return the task.
  if (!worker.rights->allows(Act::kRead, claim_key(key.value()).value())) return std::nullopt;
  Register document = register_of(ledger_.find(key).get()).value();
  if (document.bytes.size() > kPrefetchedTaskBytes || !stubs_in(key.value(), &document).empty())
    return std::nullopt;
  queue_.hold(*id);
  return PrefetchedTask{key.value(), ledger_.next_token(), std::move(document.bytes)};
}

ClaimResult TaskAssignment::assign(const Session& worker, const WaitingClaim& wanted,
                                   const std::string& id, std::size_t count) {
  Claim claim = wanted.wanted;
  claim.pattern = task_key(id).value();
  if (!worker.rights->allows(Act::kWrite, claim.pattern))
    return claim_refusal(
        Code::kDenied, Reason::kNotAllowed,
        fmt::format(
            "this worker may claim the task '{}' but not report on it; allow it to write '{}'", id,
            claim.pattern));
  groups_.count_start(table_.active().at(id).group);
  claim.token = ledger_.next_token();
  claim.asked = wanted.request;
  claim.started_wall_millis = step_.wall_millis();
  queue_.hold(id);
  if (const std::int64_t deadline = table_.active().find(id)->second.deadline_millis; deadline > 0)
    timers_.set_deadline(id, step_.now() + Millis{deadline});
  assignments_[{claim.holder, claim.asked}] = id;
  std::vector<Claim> claims;
  claims.push_back(std::move(claim));
  std::vector<PrefetchedTask> prefetched;
  // Prefetching leaves half of the table to the claims that are needed now.
  while (claims.size() < count && claims_.table().names() < limits::kClaims / 2) {
    std::optional<PrefetchedTask> next = prefetch(worker, wanted);
    if (!next) break;
    Claim& further = claims.emplace_back(wanted.wanted);
    further.pattern = next->pattern;
    further.token = next->token;
    further.asked = {};
    further.prefetched = true;
    further.started_wall_millis = step_.wall_millis();
    prefetched.push_back(*std::move(next));
  }
  step_.count("tasks_taken", claims.size());
  ClaimResult result = attach_document(worker, claims_.grant(claims));
  result.prefetched = std::move(prefetched);
  if (worker.role == Role::kMember && queue_.next(wanted.wanted.pattern, wanted.can, step_.now()))
    result.ready = static_cast<std::uint32_t>(queue_.ready_count());
  return result;
}

Json TaskAssignment::outcome_for(const Session& worker, const std::string& id, bool tree,
                                 std::map<std::string, std::string>& known) const {
  const auto found = table_.active().find(id);
  const std::string slot = table_.awaited_slot(id, tree);
  if (tree && table_.is_in_cancelled_tree(id)) return Json::object({{"state", "cancelled"}});
  if (found == table_.active().end() && !is_join(slot))
    return Json::object({{"state", table_.is_done(id) ? "done" : "cancelled"}});
  if (found != table_.active().end() && found->second.state == TaskState::kDead) {
    const Task& task = found->second;
    std::string why = task.failures.empty() ? "" : task.failures.back().why;
    // JSON makes control characters six times as long, and all outcomes must fit in one value.
    if (to_json(Json(why)).size() > 2 * limits::kTaskWhyBytes)
      why = printable(why, limits::kTaskWhyBytes / 4);
    return Json::object({{"state", "dead"}, {"why", why}});
  }
  const std::string dead = table_.dead_dependency(slot, known);
  if (dead.empty()) return Json::object({{"state", "open"}});
  const bool readable = worker.rights->allows(Act::kRead, task_key(dead).value());
  return Json::object(
      {{"state", "blocked"},
       {"why", fmt::format("it waits for the dead task '{}'", readable ? dead : "(hidden)")}});
}

ClaimResult TaskAssignment::attach_document(const Session& worker, ClaimResult taken) const {
  taken.task = register_of(ledger_.find(Key(taken.pattern)).get());
  taken.swarm = rules_.swarm_mark();
  const auto task = table_.active().find(task_id_of(taken.pattern));
  if (task == table_.active().end() || !taken.task) return taken;
  std::size_t bytes = 0;
  Json outcomes = Json::Object{};
  std::map<std::string, std::string> known;
  for (const std::string& id : task->second.after) {
    const Key key = task_key(id);
    const std::optional<Register> document = register_of(ledger_.find(key).get());
    if (!document || !worker.rights->allows(Act::kRead, key.value())) {
      taken.results_omitted.push_back(id);
      continue;
    }
    if (task->second.always) {
      outcomes.set(id, outcome_for(worker, id, task->second.after_tree.contains(id), known));
      if (!table_.is_done(id)) continue;
    }
    const std::string_view stored = member_text(document->bytes, "result");
    const std::optional<Stub> stub = member_stub(document->bytes, "result");
    if (stub) taken.detached_results.emplace(id, *stub);
    const std::size_t size = stub ? stub->size : stored.size();
    const std::size_t limit = stub ? kPromptResultsBytes : limits::kTaskResultsBytes;
    // A small result is never left out, because the worker could not fetch it by a stub.
    if (size > kInlineTaskMemberBytes && bytes + size > limit) {
      taken.results_omitted.push_back(id);
      continue;
    }
    taken.results[id] = stored.empty() ? "null" : stored;
    bytes += size;
  }
  if (task->second.always)
    if (Result<Json> document = parse_json(taken.task->bytes))
      taken.task->bytes = to_json(document->set("outcomes", std::move(outcomes)));
  return taken;
}

void TaskAssignment::explain_held_back(const WaitingClaim& wanted, ClaimResult& answer) {
  const Session* const worker = step_.sessions().by_id(wanted.session);
  const auto is_visible = [&](const std::string& id) {
    return worker != nullptr && worker->rights->allows(Act::kRead, task_key(id).value());
  };
  const QueuedTask* const task = queue_.held_back(wanted, step_.now());
  if (task == nullptr || !is_visible(task->id)) {
    const auto alone = std::ranges::find_if(attempts_.throttled(), [&](const std::string& id) {
      return attempts_.waits_alone(id) && glob_match(wanted.wanted.pattern, task_key(id).value()) &&
             std::ranges::includes(wanted.can, table_.active().at(id).needs) && is_visible(id);
    });
    if (alone == attempts_.throttled().end()) {
      const QueuedTask* const halted = queue_.halted(wanted);
      if (halted == nullptr || table_.is_in_cancelled_tree(halted->id) || !is_visible(halted->id))
        return;
      const std::string& tree =
          table_.trees().find(halted->id)->nearest(&TaskNode::is_over_budget)->id;
      answer.held_back = true;
      answer.text =
          fmt::format("tasks are held back: '{}' has used its budget; see `waggle task budget`",
                      is_visible(tree) ? tree : halted->id);
      return;
    }
    answer.held_back = true;
    answer.text = fmt::format(
        "tasks are held back: '{}' is throttled for another {} s", *alone,
        (table_.active().at(*alone).retry_wall_millis - step_.wall_millis() + 999) / 1'000);
    return;
  }
  const TaskQueue::Group& group = queue_.groups().at(task->group);
  answer.held_back = true;
  std::string reason = "is paused; see `waggle task resume`";
  if (group.opens_at != Instant::never()) {
    reason = group.reached > 0
                 ? fmt::format("is limited to {}", fmt::join(group.rate_texts(), " and "))
                 : fmt::format("is {}", group.state(step_.now()));
    reason += fmt::format("; the next task can start in {} s, for a worker that waits",
                          ((group.opens_at - step_.now()).count + 999) / 1'000);
  }
  answer.text =
      fmt::format("tasks are held back: the group '{}' {}", printable(task->group), reason);
}

void TaskAssignment::on_claim_renewed(const Claim& claim) {
  attempts_.confirm(std::string(task_id_of(claim.pattern)));
}

void TaskAssignment::on_claim_ending(const Claim& claim, const std::string& failure,
                                     std::vector<Change>& changes) {
  attempts_.end_unreported(claim, failure, changes);
}

void TaskAssignment::on_claim_handed_over(const Claim& claim) {
  const auto found = table_.active().find(task_id_of(claim.pattern));
  if (found != table_.active().end() && attempts_.note_stop(found->second, claim, "handed over"))
    ledger_.commit({table_.task_change(found->second)});
}

void TaskAssignment::on_claim_dropped(const Claim& claim) {
  if (claim.asked) assignments_.erase({claim.holder, claim.asked});
  ledger_.capacity().attempts_without_room().erase(claim.pattern);
  if (!is_task_key(claim.pattern)) return;
  const std::string id(task_id_of(claim.pattern));
  if (const auto task = table_.active().find(id); task != table_.active().end())
    timers_.await_expiry(task->second);
  if (claim.stopping) cancellation_.on_stopped(id);
}

void TaskAssignment::serve_waiters() {
  const std::optional<ClaimResult> paused = assignment_refusal();
  for (const WaitingClaim& timed_out : queue_.line().take_expired(step_.now())) {
    ClaimResult result;
    result.code = Code::kTimeout;
    result.text = paused ? paused->text : "no task became ready before the timeout";
    if (!paused) explain_held_back(timed_out, result);
    if (paused)
      result.held_back =
          queue_.next(timed_out.wanted.pattern, timed_out.can, step_.now()).has_value();
    claims_.notify_waiter(timed_out, std::move(result));
  }
  if (!step_.may_delete()) return;
  timers_.follow_wall_clock();
  timers_.expire_tasks();
  // Promote even if no claim can be granted, or service_.next_wake() would stay in the past.
  queue_.promote(step_.now());
  while ((!paused || continues_trees(*paused)) &&
         claims_.table().room_for(claim_on(kTaskKeys)).has_value()) {
    const auto next =
        paused ? queue_.next_of_trees_in_line(step_.now()) : queue_.next_in_line(step_.now());
    if (!next) return;
    const auto& [waiting, id] = *next;
    const Session* const worker = step_.sessions().by_id(waiting.session);
    if (worker == nullptr) continue;
    ClaimResult result = assign(*worker, waiting, id);
    const bool granted = result.code == Code::kCommitted;
    claims_.notify_waiter(waiting, std::move(result));
    if (!granted) continue;
    claims_.await_renewal(task_key(id).value(), waiting.wanted.ttl_millis);
    attempts_.await_confirmation(id);
  }
}

}  // namespace waggle::coord
