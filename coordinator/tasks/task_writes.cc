// Applies the writes to task keys, which add, report on, change and reopen tasks.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/json/document_fields.h"
#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/text.h"
#include "coordinator/admission/claim_rights.h"
#include "coordinator/tasks/task_service.h"
#include "features/claims/claim_record.h"
#include "features/tasks/limits.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "resolver/overwrite.h"

namespace waggle::coord {
namespace {

// Room in a task's record for who ended it and when.
constexpr std::size_t kTaskEndBytes = 1'024;

// The larger of the submitted and the stored size. Canonical JSON can be six times as long, so only
// small documents skip the conversion.
std::size_t bytes_of_document(const Entry& entry, const std::string& json) {
  if (json.size() > limits::kTaskBytes || json.size() * 8 <= limits::kTaskBytes) return json.size();
  const Result<std::string> kept = canonical_json(entry.key.value(), json);
  return kept ? std::max(json.size(), kept->size()) : json.size();
}

bool is_final(const Entry& report) {
  return report.metadata.contains(kFinalMetadata);
}

// A rate holds back the tasks of others as a pause does, so it needs the same permission.
Status check_rate_permission(const Session* session, const Task& task) {
  if (session == nullptr || task.rate.starts == 0) return {};
  const Key key = task_group_key(task.group);
  if (session->rights->allows(Act::kWrite, key.value())) return {};
  return failed(Code::kDenied,
                fmt::format("a rate limits the whole group, so it needs permission to write '{}'; "
                            "add the task without a rate",
                            printable(key.value())));
}

}  // namespace

Outcome TaskService::apply(const Session& session, const Mutation& mutation, const Author& author) {
  const Entry& entry = mutation.entries.front();
  const std::string id(task_id_of(entry.key.value()));
  if (is_purge(entry.op)) return purge(session, entry, id, author);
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
  if (entry.key.value().starts_with(kTaskGroupKeys))
    return write_group(session, entry.key, put->bytes, author);
  const Result<Json::Object> document = document_object("task", put->bytes);
  if (document && document->contains("state"))
    return apply_report(session, mutation, id, read_task_report(*document), author);
  if (has_ended_since(mutation, id)) return ledger_.unchanged();
  Result<Task> task = document ? read_task(id, *document) : read_task(id, put->bytes);
  if (task) task->expires_wall_millis = expiry_of(mutation, entry).value_or(0);
  // A mark tells by this time whether it is the task that was completed.
  if (task && ledger_.is_of_earlier_epoch(mutation))
    task->added_wall_millis = static_cast<std::int64_t>(mutation.hlc.millis());
  if (task && !task->parent.empty())
    return spawn(session, mutation, *std::move(task), document->contains("priority"), author);
  return add(&session, entry, std::move(task), mutation.work_token(), &author);
}

Outcome TaskService::add_scheduled(Task task) {
  const Entry entry{task_key(task.id), {}, PutOp{}, {}};
  return add(nullptr, entry, std::move(task), {}, nullptr);
}

Outcome TaskService::add(const Session* session, const Entry& entry, Result<Task> read,
                         FenceToken fence, const Author* author) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  if (!read) return refused(Code::kRejected, Reason::kInvalid, std::move(read.error().text));
  if (const Status allowed = check_rate_permission(session, *read); !allowed)
    return refused(Code::kDenied, Reason::kNotAllowed, allowed.error().text);
  if (const RecordPtr current = ledger_.find(entry.key); current && current->live()) {
    Outcome outcome = refused(
        Code::kConflict, Reason::kNone,
        fmt::format("task '{}' already exists; to add another task, choose another id", read->id));
    outcome.conflict = ConflictKind::kVersionMismatch;
    outcome.committed = current;
    return outcome;
  }
  if (const std::size_t limit = step_.options().tasks_max;
      active_.size() >= limit && (active_.size() >= limit + limit / 4 || session == nullptr ||
                                  !works_on_task(*session, claims_.table(), fence))) {
    if (session != nullptr) note_lack_of_room(ledger_.capacity(), *session, claims_.table(), fence);
    return refused(Code::kRejected, Reason::kTooMany,
                   fmt::format("{} tasks are open or dead in this swarm, which is the limit; wait "
                               "until some are done, or cancel some",
                               active_.size()));
  }
  if (const Status room = queue_.room_for_group(read->group, read->rate); !room)
    return refused(Code::kRejected, Reason::kTooMany, room.error().text);
  for (const std::string& other : read->after) {
    if (done_.contains(other) && !read->after_tree.contains(other)) continue;
    if ((active_.contains(other) || done_.contains(other)) && !is_in_cancelled_tree(other))
      continue;
    const RecordPtr record = ledger_.find(task_key(other));
    const bool exists = record && record->live();
    if (exists && read->always) continue;
    return refused(Code::kRejected, Reason::kInvalid,
                   fmt::format("task: \"after\": '{}' is {}, so this task could never start", other,
                               exists ? "cancelled" : "not a task in this swarm"));
  }
  follow_wall_clock();
  Task task = *std::move(read);
  // The task that stated the rate may end before this one starts.
  if (const auto group = queue_.groups().find(task.group);
      task.rate.starts == 0 && group != queue_.groups().end())
    task.rate = group->second.slowest_stated_rate();
  task.by = session != nullptr ? actor_of(*session) : AgentId(kCoordinatorName);
  if (session == nullptr || task.added_wall_millis == 0)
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
  const Change added{entry.key, ledger_.system_record(Register{ContentType::kJson, to_json(task)},
                                                      entry.metadata)};
  if (author != nullptr)
    ledger_.commit({added}, *author);
  else
    ledger_.commit({added});
  step_.count("tasks_added");
  by_age_.emplace(task.added, task.id);
  join_tree(task);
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
  using enum TaskReport::Kind;
  if (report->kind == kCharge) return charge(session, mutation, id, *report, author);
  if (report->kind == kBudget) return set_budget(session, id, report->amount, author);
  if (report->kind == kStep) return set_step(session, mutation, id, *std::move(report), author);
  if (mutation.was_lost() && report->kind == kDone)
    return mark_done(session, mutation, id, *std::move(report), author);
  if (std::optional<Outcome> denied =
          rules_.authorize_attached(session, Origin::kTask, entry.key, report->writes))
    return *std::move(denied);
  const auto found = active_.find(id);
  const Claim* held = claims_.table().find(entry.key.value());
  if (found == active_.end()) {
    // The report on a cancelled task shows that its worker has stopped.
    if (held != nullptr && held->stopping && held->token == mutation.fence &&
        (report->kind == kDone || report->kind == kFailed) &&
        (session.who == nullptr || may_use_token(session, *held))) {
      claims_.end_stopped(Claim(*held));
      serve_waiters();
    }
    return not_open(entry.key, id);
  }
  Task& task = found->second;
  if (report->kind == kReopen) return reopen(task, entry, author);
  if (report->kind == kChange) return change(session, task, *report, author);
  if (auto denied = check_holder(session, entry.key, id, mutation.fence)) return *std::move(denied);
  const Claim claim = *held;
  std::vector<Change> changes;
  std::expected<Permit, WriteRefusal> permit;
  if (report->kind == kDone) {
    if (auto too_large = check_result(entry.key, *report)) return *std::move(too_large);
    permit = rules_.admit_attached({Origin::kTask, {}, payer_of(session)}, report->writes);
    if (!permit)
      return refused(permit.error().code, permit.error().reason,
                     permit.error().text + (is_final(entry) ? "" : "; you still hold the task"));
    if (!report->writes.empty()) ledger_.capacity().note_task_data();
    const TaskFailure attempt = attempt_of(claim, actor_of(session));
    Metadata metadata{{"task", id}, {"done_by", attempt.by.value()}};
    // A client chooses its own label, so the label cannot identify a quota.
    if (attempt.by != actor_name(author.agent))
      metadata["charged_to"] = actor_name(author.agent).value();
    for (const ProposedWrite& write : report->writes)
      changes.push_back(
          {write.key, ledger_.system_record(write.value, metadata, ledger_.find(write.key).get())});
    complete(found, attempt, std::move(report->result), changes);
    changes.push_back({claim_key(claim.pattern), ledger_.system_record(std::nullopt, {})});
  } else {
    report_failure(session, claim, *std::move(report), changes);
  }
  ledger_.commit(std::move(changes), author, *permit);
  claims_.note_returned(claim);
  claims_.drop(claim);
  Outcome outcome = ledger_.committed();
  if (ended_.bytes() > ended_bytes_max()) evict_ended();
  serve_waiters();
  return outcome;
}

void TaskService::on_refused(const Session& session, const Mutation& mutation, Outcome& refusal) {
  const Entry& entry = mutation.entries.front();
  if (!is_final(entry) || !is_report_or_charge(task_write_of(entry)) || !mutation.fence ||
      mutation.resends || !session.rights->allows(Act::kWrite, entry.key.value()))
    return;
  const std::string id(task_id_of(entry.key.value()));
  const Claim* const held = claims_.table().find(entry.key.value());
  if (held == nullptr || held->token != mutation.fence || held->stopping) {
    const std::optional<Task> task = find(id);
    refusal.attempt_end = task ? end_of_attempt(*task, mutation.fence) : AttemptEnd::kLost;
    return;
  }
  if (member_text(std::get<PutOp>(entry.op).bytes, "state") != R"("done")" || !step_.may_delete() ||
      check_holder(session, entry.key, id, mutation.fence))
    return;
  TaskReport report;
  report.why = "its result was refused: " + beginning_of(refusal.text, limits::kTaskWhyBytes / 2);
  report.retry = refusal.reason != Reason::kTooLarge;  // it would be as large again
  const Claim claim = *held;
  std::vector<Change> changes;
  report_failure(session, claim, std::move(report), changes);
  ledger_.commit(std::move(changes));
  claims_.note_returned(claim);
  claims_.drop(claim);
  refusal.attempt_end = AttemptEnd::kFailed;
  refusal.revision = ledger_.head();
  serve_waiters();
}

std::optional<Outcome> TaskService::check_holder(const Session& session, const Key& named,
                                                 const std::string& id, FenceToken token) const {
  const auto denied = [&](Reason reason, std::string text) {
    return ledger_.refusal(named, Code::kDenied, reason, std::move(text));
  };
  if (!active_.contains(id)) return not_open(named, id);
  const Claim* const held = claims_.table().find(task_key(id).value());
  if (held == nullptr)
    return denied(Reason::kStaleToken,
                  fmt::format("the claim on task '{}' has ended, or was never granted", id));
  if (held->token != token)
    return denied(
        token && claims_.table().of_token(token) == nullptr ? Reason::kStaleToken
                                                            : Reason::kClaimed,
        fmt::format("the task '{}' is not held under token {}; only its holder can report on it",
                    id, token.value()));
  // Without a key, a worker may pass its token to a process with any name.
  if (session.who != nullptr && !may_use_token(session, *held))
    return denied(
        Reason::kClaimed,
        fmt::format("the task '{}' is held by another agent; only its holder can report on it",
                    id));
  return std::nullopt;
}

void TaskService::complete(TaskMap::iterator found, const TaskFailure& attempt,
                           std::optional<Json> result, std::vector<Change>& changes) {
  const std::string id = found->first;
  Task& task = found->second;
  task.reported_under = attempt.token;
  task.started_wall_millis = attempt.started_wall_millis;
  task.result = std::move(result);
  task.retry_wall_millis = task.retry_after_millis = 0;
  finish(found, TaskState::kDone, attempt.by, changes);
  queue_.finish(id, true);
}

void TaskService::report_failure(const Session& session, const Claim& claim, TaskReport report,
                                 std::vector<Change>& changes) {
  Task& task = active_.find(task_id_of(claim.pattern))->second;
  task.reported_under = claim.token;
  fail_attempt(task, attempt_of(claim, actor_of(session)), std::move(report), changes);
  changes.push_back(claims_.ended_record(claim, "the attempt failed"));
}

// A task stored by an older version may exceed today's size limit.
std::optional<Outcome> TaskService::check_result(const Key& key, const TaskReport& report) const {
  const RecordPtr record = ledger_.find(key);
  const std::size_t current =
      record && record->live()
          ? size_of(*record->value) + attached_bytes(key.value(), register_in(record.get())) -
                member_text(register_in(record.get())->bytes, "steps").size()
          : 0;
  if (!report.result ||
      current + to_json(*report.result).size() + kTaskEndBytes <= limits::kValueBytes)
    return std::nullopt;
  return ledger_.refusal(key, Code::kRejected, Reason::kTooLarge,
                         fmt::format("the result is too large for a task that already has {} "
                                     "bytes; store it under a separate key",
                                     current));
}

Outcome TaskService::reopen(Task& task, const Entry& entry, const Author& author) {
  follow_wall_clock();
  const TaskQueue::Slot& slot = queue_.slots().at(task.id);
  const bool in_backoff = !slot.held && slot.not_before > step_.now() && !task.failures.empty() &&
                          task.not_before_wall_millis <= step_.wall_millis();
  if (in_backoff && entry.metadata.contains(kEndBackoffMetadata))
    return commit_change(task, end_backoff(task), author);
  if (task.state != TaskState::kDead)
    return ledger_.refusal(entry.key, Code::kConflict, Reason::kNone,
                           fmt::format("the task '{}' is not dead{}; {}", task.id,
                                       in_backoff ? "" : ", and not in a backoff",
                                       queue_.settings_of(task.group).paused_until > step_.now()
                                           ? "`waggle task resume` ends its group's wait"
                                           : "`waggle task change` sets a start time"));
  task.state = TaskState::kOpen;
  task.attempts = 0;
  expiries_.erase({std::exchange(task.expires_wall_millis, 0), task.id});
  task.ended_wall_millis = 0;
  task.ended_by = {};
  queue_.give_back(task.id, Instant{0});
  --dead_count_;
  step_.count("tasks_reopened");
  return commit_change(task, end_backoff(task), author);
}

Outcome TaskService::change(const Session& session, Task& task, const TaskReport& wanted,
                            const Author& author) {
  const Key key = task_key(task.id);
  if (auto denied = check_owner(session, key, task, "change")) return *std::move(denied);
  follow_wall_clock();
  const TaskQueue::Slot& slot = queue_.slots().at(task.id);
  if (slot.held)
    return ledger_.refusal(key, Code::kConflict, Reason::kNone,
                           fmt::format("the task '{}' is {}; only a waiting task can be changed",
                                       task.id, slot.aside ? "dead" : "held by a worker"));
  task.priority = static_cast<std::int32_t>(wanted.priority.value_or(task.priority));
  if (!wanted.not_before_wall_millis && !wanted.delay_millis)
    return commit_change(task, slot.not_before, author);
  const std::int64_t delay = wanted.delay_millis.value_or(0);
  task.not_before_wall_millis = std::max(wanted.not_before_wall_millis.value_or(0),
                                         delay > 0 ? step_.wall_millis() + delay : 0);
  return commit_change(task, end_backoff(task), author);
}

Instant TaskService::end_backoff(Task& task) const {
  // An attempt that missed its deadline may still be running.
  task.retry_after_millis =
      std::max<std::int64_t>((queue_.slots().at(task.id).stopped_at - step_.now()).count, 0);
  const std::int64_t delay =
      std::max(task.retry_after_millis, task.not_before_wall_millis - step_.wall_millis());
  task.retry_wall_millis = delay > 0 ? step_.wall_millis() + delay : 0;
  return ready_at(step_.now(), delay);
}

Outcome TaskService::commit_change(const Task& task, Instant not_before, const Author& author) {
  ledger_.commit({task_change(task)}, author);
  queue_.change(task.id, task.priority, not_before);
  Outcome outcome = ledger_.committed();
  serve_waiters();
  return outcome;
}

Outcome TaskService::not_open(const Key& key, const std::string& id) const {
  const std::optional<Task> task = find(id);
  if (!task)
    return ledger_.refusal(key, Code::kRejected, Reason::kInvalid,
                           fmt::format("there is no task '{}'", id));
  return ledger_.refusal(key, Code::kDenied, Reason::kClosed,
                         fmt::format("the task '{}' is already {}", id,
                                     task->tree_cancelled ? "cancelled" : to_text(task->state)));
}

}  // namespace waggle::coord
