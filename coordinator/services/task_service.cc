#include "coordinator/services/task_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "coordinator/admission/claim_rights.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "protocol/actor.h"
#include "protocol/shape.h"

namespace waggle::coord {
namespace {

// Room in a task's record for who ended it and when.
constexpr std::size_t kTaskEndBytes = 1'024;
// After a restart, a worker has this long to report even if its deadline has passed.
constexpr std::int64_t kDeadlineGraceMillis = 5'000;
// How long work may go on after its deadline: `task run` sends SIGKILL 5 s after SIGTERM.
constexpr std::int64_t kStopMillis = 6'000;
constexpr const char* kDeadlinePassed = "its deadline passed";

// An anonymous worker is named by the label of its claim.
AgentId worker_name(const AgentId& agent, const Claim& claim) {
  return is_anonymous(agent) && !claim.label.empty() ? AgentId(claim.label) : actor_name(agent);
}

// The larger of the submitted and the stored size. Canonical JSON can be six times as long, so only
// small documents skip the conversion.
std::size_t bytes_of_document(const Entry& entry, const std::string& json) {
  if (json.size() > limits::kTaskBytes || json.size() * 8 <= limits::kTaskBytes) return json.size();
  const Result<std::string> kept = canonical_json(entry.key.value(), json);
  return kept ? std::max(json.size(), kept->size()) : json.size();
}

Instant ready_at(Instant now, std::int64_t millis) {
  return millis > 0 ? now + Millis{millis} : Instant{0};
}

}  // namespace

Outcome TaskService::apply(const Session& session, const Mutation& mutation, const Author& author) {
  const Entry& entry = mutation.entries.front();
  const std::string id(task_id_of(entry.key.value()));
  if (std::holds_alternative<DeleteOp>(entry.op)) return cancel(session, entry, id, author);
  const auto* put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr || put->type != ValueType::kRegister)
    return ledger_.refusal(
        entry.key, Code::kRejected, Reason::kTypeMismatch,
        "a task supports only put (a JSON task or report) and delete (to cancel it)");
  if (const std::size_t size = bytes_of_document(entry, put->bytes); size > limits::kTaskBytes)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kTooLarge,
                           fmt::format("the task or report has {} bytes, at most {} are allowed; "
                                       "store large data under a separate key",
                                       size, limits::kTaskBytes));
  const Result<JsonValue::Object> document = document_object("task", put->bytes);
  if (document && document->contains("state"))
    return apply_report(session, mutation, id, read_task_report(*document), author);
  return add(session, entry, document ? read_task(id, *document) : read_task(id, put->bytes),
             author);
}

Outcome TaskService::add(const Session& session, const Entry& entry, Result<Task> read,
                         const Author& author) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  if (!read) return refused(Code::kRejected, Reason::kInvalid, std::move(read.error().text));
  if (const RecordPtr current = ledger_.find(entry.key); current && current->live()) {
    Outcome outcome = refused(
        Code::kConflict, Reason::kNone,
        fmt::format(
            "task '{}' already exists; choose another id, or include \"state\" to report on it",
            read->id));
    outcome.conflict = ConflictKind::kVersionMismatch;
    outcome.committed = current;
    return outcome;
  }
  if (active_.size() >= step_.options().tasks_max)
    return refused(Code::kRejected, Reason::kTooMany,
                   fmt::format("{} tasks are open or dead in this swarm, which is the limit; wait "
                               "until some are done, or cancel some",
                               active_.size()));
  if (!queue_.has_room_for_group(read->group))
    return refused(Code::kRejected, Reason::kTooMany,
                   fmt::format("{} groups have open tasks in this swarm, which is the limit",
                               limits::kTaskGroups));
  for (const std::string& other : read->after) {
    if (queue_.contains(other) || done_.contains(other)) continue;
    const RecordPtr record = ledger_.find(task_key(other));
    const bool exists = record && record->live();
    return refused(Code::kRejected, Reason::kInvalid,
                   fmt::format("task: \"after\": '{}' is {}, so this task could never start", other,
                               exists ? "cancelled" : "not a task in this swarm"));
  }
  Task task = *std::move(read);
  task.by = actor_of(session);
  task.added_wall_millis = step_.wall_millis();
  task.added = ledger_.head().next();
  if (task.delay_millis > 0)
    task.not_before_wall_millis =
        std::max(task.not_before_wall_millis, step_.wall_millis() + task.delay_millis);
  const std::int64_t delay = task.not_before_wall_millis - step_.wall_millis();
  if (delay > 0) task.retry_wall_millis = task.not_before_wall_millis;
  if (const auto trace = entry.metadata.find("traceparent");
      task.traceparent.empty() && trace != entry.metadata.end() && is_traceparent(trace->second))
    task.traceparent = trace->second;
  ledger_.commit({{entry.key, ledger_.system_record(Register{ContentType::kJson, to_json(task)},
                                                    entry.metadata)}},
                 author);
  step_.count("tasks_added");
  enqueue(task, ready_at(step_.now(), delay));
  remember(std::move(task));
  Outcome outcome = ledger_.committed();
  serve_waiters();
  return outcome;
}

Outcome TaskService::apply_report(const Session& session, const Mutation& mutation,
                                  const std::string& id, Result<TaskReport> report,
                                  const Author& author) {
  const Entry& entry = mutation.entries.front();
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  if (!report) return refused(Code::kRejected, Reason::kInvalid, std::move(report.error().text));
  if (std::optional<Outcome> denied =
          rules_.authorize_attached(session, Origin::kTask, entry.key, report->writes))
    return *std::move(denied);
  const auto found = active_.find(id);
  if (found == active_.end()) return not_open(entry.key, id);
  Task& task = found->second;
  if (report->kind == TaskReport::Kind::kReopen) return reopen(task, author);
  const Claim* held = claims_.table().find(entry.key.value());
  if (held == nullptr)
    return refused(Code::kDenied, Reason::kStaleToken,
                   fmt::format("nobody holds the task '{}' now; claim it first", id));
  if (held->token != mutation.fence)
    return refused(
        Code::kDenied,
        mutation.fence && claims_.table().of_token(mutation.fence) == nullptr ? Reason::kStaleToken
                                                                              : Reason::kClaimed,
        fmt::format("the task '{}' is not held under token {}; only its holder can report on it",
                    id, mutation.fence.value()));
  // Without a key, a worker may pass its token to a process with any name.
  if (session.who != nullptr && !may_use_token(session, *held))
    return refused(
        Code::kDenied, Reason::kClaimed,
        fmt::format("the task '{}' is held by another agent; only its holder can report on it",
                    id));
  const Claim claim = *held;
  const AgentId by = worker_name(actor_of(session), claim);
  std::vector<Change> changes;
  std::expected<Permit, WriteRefusal> permit;
  if (report->kind == TaskReport::Kind::kDone) {
    // A task stored by an older version may exceed today's size limit.
    const RecordPtr record = ledger_.find(entry.key);
    const std::size_t current = record && record->live() ? size_of(*record->value) : 0;
    if (report->result &&
        current + to_json(*report->result).size() + kTaskEndBytes > limits::kValueBytes)
      return refused(Code::kRejected, Reason::kTooLarge,
                     fmt::format("the result is too large for a task that already has {} bytes; "
                                 "store it under a separate key",
                                 current));
    permit = rules_.admit_attached({Origin::kTask, {}, payer_of(session)}, report->writes);
    if (!permit)
      return refused(permit.error().code, permit.error().reason,
                     permit.error().text + "; you still hold the task");
    Metadata metadata{{"task", id}, {"done_by", by.value()}};
    // A client chooses its own label, so the label cannot identify a quota.
    if (by != actor_name(author.agent)) metadata["charged_to"] = actor_name(author.agent).value();
    for (const ProposedWrite& write : report->writes)
      changes.push_back(
          {write.key, ledger_.system_record(write.value, metadata, ledger_.find(write.key).get())});
    task.result = std::move(report->result);
    task.retry_wall_millis = 0;
    task.retry_after_millis = 0;
    finish(found, TaskState::kDone, by, changes);
    changes.push_back({claim_key(claim.pattern), ledger_.system_record(std::nullopt, {})});
  } else {
    fail_attempt(task, by, *std::move(report), changes);
    changes.push_back(claims_.ended_record(claim, "the attempt failed"));
  }
  ledger_.commit(std::move(changes), author, *permit);
  claims_.drop(claim);
  Outcome outcome = ledger_.committed();
  serve_waiters();
  return outcome;
}

Outcome TaskService::reopen(Task& task, const Author& author) {
  const std::string& id = task.id;
  if (task.state != TaskState::kDead)
    return ledger_.refusal(
        task_key(id), Code::kConflict, Reason::kNone,
        fmt::format("the task '{}' is not dead; only dead tasks can be retried", id));
  task.state = TaskState::kOpen;
  task.attempts = 0;
  task.retry_after_millis = 0;
  task.ended_wall_millis = 0;
  task.ended_by = {};
  task.retry_wall_millis = 0;
  ledger_.commit({task_change(task)}, author);
  queue_.give_back(id, Instant{0});
  --dead_count_;
  step_.count("tasks_reopened");
  Outcome outcome = ledger_.committed();
  serve_waiters();
  return outcome;
}

Outcome TaskService::cancel(const Session& session, const Entry& entry, const std::string& id,
                            const Author& author) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  const auto found = active_.find(id);
  if (found == active_.end()) return not_open(entry.key, id);
  const AgentId& by = found->second.by;
  if (!acts_as_owner(session, by) && !overrides_owner(session, entry.key.value()))
    return refused(
        Code::kDenied, Reason::kReserved,
        fmt::format(
            "the task '{}' was added by {}; only its creator can cancel it, or a command without a "
            "key, or an agent that an access rule allows to administer it",
            id, is_client_agent(by) ? "a command" : by.value()));
  if (const std::set<std::string> dependents = queue_.behind(id); !dependents.empty())
    return refused(Code::kConflict, Reason::kNone,
                   fmt::format("{} tasks depend on '{}', including '{}'; cancel them first",
                               dependents.size(), id, *dependents.begin()));
  std::vector<Change> changes;
  if (const Claim* claim = claims_.table().find(entry.key.value())) {
    changes.push_back({claim_key(claim->pattern),
                       ledger_.system_record(std::nullopt, {{"ended", "the task was cancelled"}})});
    claims_.drop(Claim(*claim));
  } else if (const RecordPtr checkpoint = ledger_.find(claim_key(entry.key.value()));
             checkpoint && checkpoint->live()) {
    // Delete the checkpoint that an earlier worker left.
    changes.push_back({claim_key(entry.key.value()), ledger_.system_record(std::nullopt, {})});
  }
  finish(found, TaskState::kCancelled, actor_of(session), changes);
  ledger_.commit(std::move(changes), author);
  Outcome outcome = ledger_.committed();
  serve_waiters();  // its group may have room now
  return outcome;
}

Outcome TaskService::not_open(const Key& key, const std::string& id) const {
  const std::optional<Register> document = register_of(ledger_.find(key).get());
  const Result<Task> task = recover_task(id, document ? document->bytes : "");
  if (!task)
    return ledger_.refusal(key, Code::kRejected, Reason::kInvalid,
                           fmt::format("there is no task '{}'", id));
  return ledger_.refusal(key, Code::kDenied, Reason::kClosed,
                         fmt::format("the task '{}' is already {}", id, to_text(task->state)));
}

void TaskService::finish(TaskMap::iterator found, TaskState state, const AgentId& by,
                         std::vector<Change>& changes) {
  Task task = std::move(found->second);
  active_.erase(found);
  if (task.state == TaskState::kDead) --dead_count_;
  task.state = state;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  changes.push_back(task_change(task));
  queue_.finish(task.id, state == TaskState::kDone);
  unconfirmed_.erase(task.id);
  set_deadline(task.id, Instant::never());
  ended_.push_back(task.id);
  if (state == TaskState::kDone) done_.insert(task.id);
  step_.count(state == TaskState::kDone ? "tasks_done" : "tasks_cancelled");
  for (const std::string& dependency : task.after) unpin(dependency);
  evict_ended(changes);
}

void TaskService::unpin(const std::string& id) {
  if (--pins_.at(id) > 0) return;
  pins_.erase(id);
  if (overdue_.erase(id) > 0) ended_.push_front(id);
}

bool TaskService::is_open(const std::string& id) const {
  const auto found = active_.find(id);
  return found != active_.end() && found->second.state == TaskState::kOpen;
}

// Chains of dependencies can be too long for recursion.
std::string TaskService::dead_dependency(const std::string& id,
                                         std::map<std::string, std::string>& known) const {
  if (dead_count_ == 0) return {};
  for (std::vector<std::string> stack{id}; !stack.empty();) {
    const std::string current = stack.back();
    const std::size_t depth = stack.size();
    std::string dead;
    for (const std::string& other : queue_.before(current)) {
      if (!is_open(other)) {
        dead = other;
      } else if (const auto answer = known.find(other); answer == known.end()) {
        stack.push_back(other);
      } else if (!answer->second.empty()) {
        dead = answer->second;
      }
    }
    if (stack.size() > depth) continue;
    known.emplace(current, std::move(dead));
    stack.pop_back();
  }
  return known.at(id);
}

void TaskService::set_deadline(const std::string& id, Instant at) {
  if (const auto before = deadlines_.extract(id)) by_deadline_.erase({before.mapped(), id});
  if (at == Instant::never()) return;
  deadlines_.emplace(id, at);
  by_deadline_.emplace(at, id);
}

void TaskService::reserve_slot(const Task& task, Instant until) {
  if (task.group.empty()) return;
  // No task can have this id.
  const std::string id = fmt::format("/stopping/{}", ++reservations_);
  queue_.add({id, {}, 0, task.added, {}, task.group, task.concurrency}, Instant{0});
  queue_.hold(id);
  reserved_slots_.emplace(until, id);
}

void TaskService::evict_ended(std::vector<Change>& changes) {
  // The pins of waits are not stored, so after a start their senders need time to ask again.
  if (step_.is_rejoining(ledger_.id(), kWaitLease)) return;
  // Enough for one task and all that it unpins, and small enough for one commit.
  std::size_t budget = limits::kTaskAfter + 1;
  for (; ended_.size() > limits::kTasksKept && budget > 0; ended_.pop_front()) {
    const std::string& id = ended_.front();
    if (pins_.contains(id)) {
      overdue_.insert(id);
      continue;
    }
    changes.push_back({task_key(id), ledger_.system_record(std::nullopt, {})});
    done_.erase(id);
    --budget;
  }
}

void TaskService::fail_attempt(Task& task, const AgentId& by, TaskReport report,
                               std::vector<Change>& changes, std::int64_t min_delay_millis) {
  ++task.attempts;
  task.failures.push_back({by, step_.wall_millis(), std::move(report.why)});
  if (task.failures.size() > limits::kTaskFailures) task.failures.erase(task.failures.begin());
  unconfirmed_.erase(task.id);
  set_deadline(task.id, Instant::never());
  task.retry_after_millis = std::max(report.retry_after_millis.value_or(0), min_delay_millis);
  if (!report.retry || task.attempts > task.retries) {
    queue_.set_aside(task.id);
    task.state = TaskState::kDead;
    task.ended_by = by;
    task.ended_wall_millis = step_.wall_millis();
    task.retry_wall_millis = 0;
    ++dead_count_;
    step_.count("tasks_dead");
  } else {
    const std::int64_t backoff =
        std::max(report.retry_after_millis.value_or(backoff_of(task)), min_delay_millis);
    task.retry_wall_millis = backoff > 0 ? step_.wall_millis() + backoff : 0;
    queue_.give_back(task.id, ready_at(step_.now(), backoff));
    step_.count("tasks_failed");
  }
  changes.push_back(task_change(task));
}

ClaimResult TaskService::take(const Session& session, const ClaimRequest& request) {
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
  if (held != nullptr && held->holder == wanted.wanted.holder) {
    return attach_document(session, claims_.extend(*held));
  }
  if (const Status room = claims_.table().room_for(kTaskKeys); !room)
    return claim_refusal(room.error().code, Reason::kNone, room.error().text);
  if (const auto id = queue_.next(request.pattern, wanted.can, step_.now())) {
    queue_.line().stop_waiting(wanted.wanted.holder, request.request);
    return assign(session, wanted, *id);
  }
  if (request.wait_millis <= 0) {
    queue_.line().stop_waiting(wanted.wanted.holder, request.request);
    return claim_refusal(
        Code::kNotFound, Reason::kNone,
        fmt::format(
            "no ready task in '{}' matches this worker (capabilities: {}); an open task may be "
            "waiting for a dependency, its start time or a place in its group, or need a "
            "capability that is missing from the argument 'can'",
            request.pattern,
            wanted.can.empty() ? "none" : fmt::format("{}", fmt::join(wanted.can, ", "))));
  }
  Result<std::size_t> place = queue_.line().wait(std::move(wanted));
  if (!place)
    return claim_refusal(place.error().code, Reason::kNone, std::move(place.error().text));
  ClaimResult result;
  result.text = "no task is ready";
  result.place = static_cast<std::uint32_t>(*place);
  return result;
}

ClaimResult TaskService::assign(const Session& worker, const WaitingClaim& wanted,
                                const std::string& id) {
  Claim claim = wanted.wanted;
  claim.pattern = task_key(id).value();
  claim.token = ledger_.next_token();
  claim.asked = wanted.request;
  queue_.hold(id);
  if (const std::int64_t deadline = active_.find(id)->second.deadline_millis; deadline > 0) {
    claim.started_wall_millis = step_.wall_millis();
    set_deadline(id, step_.now() + Millis{deadline});
  }
  assignments_[{claim.holder, claim.asked}] = id;
  step_.count("tasks_taken");
  return attach_document(worker, claims_.grant(std::move(claim), {}));
}

ClaimResult TaskService::attach_document(const Session& worker, ClaimResult taken) const {
  taken.task = register_of(ledger_.find(Key(taken.pattern)).get());
  const auto task = active_.find(task_id_of(taken.pattern));
  if (task == active_.end()) return taken;
  std::size_t bytes = 0;
  for (const std::string& id : task->second.after) {
    const Key key = task_key(id);
    const std::optional<Register> document = register_of(ledger_.find(key).get());
    if (!document || bytes + document->bytes.size() > limits::kTaskResultsBytes ||
        !worker.rights->allows(Act::kRead, key.value())) {
      taken.results_omitted.push_back(id);
      continue;
    }
    const Result<Task> done = recover_task(id, document->bytes);
    const std::string& result = taken.results[id] =
        done && done->result ? to_json(*done->result) : "null";
    bytes += result.size();
  }
  return taken;
}

void TaskService::on_claim_renewed(const Claim& claim) {
  unconfirmed_.erase(std::string(task_id_of(claim.pattern)));
}

void TaskService::on_claim_ending(const Claim& claim, const std::string& failure,
                                  std::vector<Change>& changes) {
  const std::string id(task_id_of(claim.pattern));
  const auto found = active_.find(id);
  if (found == active_.end()) return;
  const std::int64_t stop_millis = failure == kDeadlinePassed ? kStopMillis : 0;
  if (stop_millis > 0) reserve_slot(found->second, step_.now() + Millis{stop_millis});
  // A waiter that never renewed may have died before the assignment, so it costs no attempt.
  const bool unconfirmed = unconfirmed_.erase(id) > 0;
  if (failure.empty() || unconfirmed) {
    set_deadline(id, Instant::never());
    queue_.give_back(id, ready_at(step_.now(), stop_millis));
  } else {
    TaskReport report;
    report.why = failure;
    fail_attempt(found->second, worker_name(claim.holder.agent, claim), std::move(report), changes,
                 stop_millis);
  }
}

void TaskService::on_claim_dropped(const Claim& claim) {
  if (claim.asked) assignments_.erase({claim.holder, claim.asked});
}

void TaskService::on_claimant_gone(const Claimant& claimant) {
  queue_.line().stop_waiting(claimant);
}

void TaskService::serve_waiters() {
  for (const WaitingClaim& timed_out : queue_.line().take_tired(step_.now())) {
    ClaimResult result;
    result.code = Code::kTimeout;
    result.text = "no task became ready before the timeout";
    claims_.notify_waiter(timed_out, std::move(result));
  }
  if (!step_.writable()) return;
  // Promote even if no claim can be granted, or next_wake() would stay in the past.
  queue_.promote(step_.now());
  while (claims_.table().room_for(kTaskKeys).has_value()) {
    const auto next = queue_.next_in_line(step_.now());
    if (!next) return;
    const auto& [waiting, id] = *next;
    const auto worker = step_.sessions().all().find(waiting.session);
    if (worker == step_.sessions().all().end()) continue;
    claims_.notify_waiter(waiting, assign(worker->second, waiting, id));
    claims_.await_renewal(task_key(id).value(), waiting.wanted.ttl_millis);
    unconfirmed_.insert(id);
  }
}

void TaskService::restore() {
  std::vector<std::pair<std::int64_t, std::string>> ended;
  std::vector<Task> open;
  for (const Key& key : ledger_.state().keys_after(kTaskKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    const std::optional<Register> document = register_of(record.get());
    if (!document) continue;
    Result<Task> task = recover_task(task_id_of(key.value()), document->bytes);
    if (!task) {
      step_.count("tasks_unreadable");
    } else if (task->state == TaskState::kDone || task->state == TaskState::kCancelled) {
      ended.emplace_back(task->ended_wall_millis, task->id);
      if (task->state == TaskState::kDone) done_.insert(task->id);
    } else {
      open.push_back(*std::move(task));
    }
  }
  std::ranges::sort(ended);
  for (auto& [wall, id] : ended) ended_.push_back(std::move(id));
  // A task's dependencies were added before it.
  std::ranges::sort(open, {}, &Task::added);
  for (Task& task : open) {
    const std::int64_t left =
        std::max(std::clamp<std::int64_t>(task.retry_wall_millis - step_.wall_millis(), 0,
                                          std::max(backoff_of(task), task.retry_after_millis)),
                 task.not_before_wall_millis - step_.wall_millis());
    enqueue(task, ready_at(step_.now(), left));
    const Claim* claim = claims_.table().find(task_key(task.id).value());
    if (claim != nullptr && task.state == TaskState::kOpen) {
      queue_.hold(task.id);
      if (claim->asked) assignments_[{claim->holder, claim->asked}] = task.id;
      if (const std::int64_t deadline = task.deadline_millis; deadline > 0) {
        const std::int64_t rest = claim->started_wall_millis + deadline - step_.wall_millis();
        set_deadline(task.id, step_.now() +
                                  Millis{std::min(std::max(rest, kDeadlineGraceMillis), deadline)});
      }
    } else if (task.state == TaskState::kDead) {
      ++dead_count_;
      queue_.set_aside(task.id);
    }
    if (!task.failures.empty() && task.failures.back().why == kDeadlinePassed) {
      const std::int64_t since = step_.wall_millis() - task.failures.back().wall_millis;
      if (since >= 0 && since < kStopMillis)
        reserve_slot(task, step_.now() + Millis{kStopMillis - since});
    }
    remember(std::move(task));
  }
}

Instant TaskService::next_wake() const {
  if (!step_.writable()) return Instant::never();
  return std::min({queue_.next_wake(),
                   by_deadline_.empty() ? Instant::never() : by_deadline_.begin()->first,
                   reserved_slots_.empty() ? Instant::never() : reserved_slots_.begin()->first});
}

void TaskService::tick() {
  if (next_wake() > step_.now()) return;
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= step_.now()) {
    step_.count("tasks_past_deadline");
    claims_.revoke(task_key(by_deadline_.begin()->second).value(), kDeadlinePassed);
  }
  while (!reserved_slots_.empty() && reserved_slots_.begin()->first <= step_.now()) {
    queue_.finish(reserved_slots_.begin()->second, false);
    reserved_slots_.erase(reserved_slots_.begin());
  }
  serve_waiters();
}

void TaskService::on_stall(Millis duration) {
  queue_.line().give_time(duration);
  for (const auto& [id, at] : std::map(deadlines_)) set_deadline(id, at + duration);
}

// Waiting workers keep their places.
void TaskService::on_clear() {
  ClaimLine waiters = std::move(queue_.line());
  queue_ = {};
  queue_.line() = std::move(waiters);
  active_.clear();
  dead_count_ = 0;
  ended_.clear();
  done_.clear();
  pins_.clear();
  overdue_.clear();
  assignments_.clear();
  unconfirmed_.clear();
  deadlines_.clear();
  by_deadline_.clear();
  reserved_slots_.clear();
}

void TaskService::enqueue(const Task& task, Instant not_before) {
  queue_.add(
      {task.id, task.needs, task.priority, task.added, task.after, task.group, task.concurrency},
      not_before);
}

// A parsed body takes many times the memory of its text, so it stays only in the record.
void TaskService::remember(Task task) {
  task.body_omitted = task.body.has_value();
  task.body.reset();
  for (const std::string& dependency : task.after) pin(dependency);
  const std::string id = task.id;
  active_.emplace(id, std::move(task));
}

Change TaskService::task_change(Task task) {
  const Key key = task_key(task.id);
  Metadata metadata;
  if (const RecordPtr before = ledger_.find(key)) {
    metadata = before->metadata;
    if (const auto document = task.body_omitted ? register_of(before.get()) : std::nullopt)
      if (Result<JsonValue::Object> whole = document_object("task", document->bytes))
        task.body = std::move((*whole)["body"]);
  }
  return {key,
          ledger_.system_record(Register{ContentType::kJson, to_json(task)}, std::move(metadata))};
}

}  // namespace waggle::coord
