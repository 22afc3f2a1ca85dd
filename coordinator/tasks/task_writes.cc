#include "coordinator/tasks/task_writes.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/json/document_fields.h"
#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/text.h"
#include "coordinator/admission/access_control.h"
#include "coordinator/admission/claim_rights.h"
#include "features/claims/claim_record.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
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

Outcome TaskWrites::apply(const Session& session, const Mutation& mutation, const Author& author) {
  return after_write(dispatch(session, mutation, author));
}

Outcome TaskWrites::after_write(Outcome outcome) {
  if (outcome.changed) {
    retention_.evict_if_full();
    assignment_.serve_waiters();
  }
  return outcome;
}

Outcome TaskWrites::dispatch(const Session& session, const Mutation& mutation,
                             const Author& author) {
  const Entry& entry = mutation.entries.front();
  const std::string id(task_id_of(entry.key.value()));
  if (is_purge(entry.op)) return cancellation_.purge(session, entry, id, author);
  if (std::holds_alternative<DeleteOp>(entry.op))
    return cancellation_.cancel(session, entry, id, author);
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
    return groups_.write(session, entry.key, put->bytes, author);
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

Outcome TaskWrites::add_scheduled(Task task) {
  const Entry entry{task_key(task.id), {}, PutOp{}, {}};
  return after_write(add(nullptr, entry, std::move(task), {}, nullptr));
}

std::vector<std::string> TaskWrites::cancel_scheduled(std::vector<std::string> ids,
                                                      const AgentId& by) {
  ids = cancellation_.cancel_waiting(std::move(ids), by);
  if (!ids.empty()) assignment_.serve_waiters();  // they may have limited their group
  return ids;
}

Outcome TaskWrites::add(const Session* session, const Entry& entry, Result<Task> read,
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
      table_.active().size() >= limit &&
      (table_.active().size() >= limit + limit / 4 || session == nullptr ||
       !works_on_task(*session, claims_.table(), fence))) {
    if (session != nullptr) note_lack_of_room(ledger_.capacity(), *session, claims_.table(), fence);
    return refused(Code::kRejected, Reason::kTooMany,
                   fmt::format("{} tasks are open or dead in this swarm, which is the limit; wait "
                               "until some are done, or cancel some",
                               table_.active().size()));
  }
  if (const Status room = queue_.room_for_group(read->group, read->rate); !room)
    return refused(Code::kRejected, Reason::kTooMany, room.error().text);
  for (const std::string& other : read->after) {
    if (table_.is_done(other) && !read->after_tree.contains(other)) continue;
    if ((table_.active().contains(other) || table_.is_done(other)) &&
        !table_.is_in_cancelled_tree(other))
      continue;
    const RecordPtr record = ledger_.find(task_key(other));
    const bool exists = record && record->live();
    if (exists && read->always) continue;
    return refused(Code::kRejected, Reason::kInvalid,
                   fmt::format("task: \"after\": '{}' is {}, so this task could never start", other,
                               exists ? "cancelled" : "not a task in this swarm"));
  }
  timers_.follow_wall_clock();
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
  table_.note_kept(task);
  table_.join_tree(task);
  table_.enqueue(task, ready_at(step_.now(), delay));
  timers_.await_expiry(table_.remember(std::move(task)));
  return ledger_.committed();
}

Outcome TaskWrites::apply_report(const Session& session, const Mutation& mutation,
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
  const auto found = table_.active().find(id);
  const Claim* held = claims_.table().find(entry.key.value());
  if (found == table_.active().end()) {
    // The report on a cancelled task shows that its worker has stopped.
    if (held != nullptr && held->stopping && held->token == mutation.fence &&
        (report->kind == kDone || report->kind == kFailed) &&
        (session.who == nullptr || may_use_token(session, *held))) {
      claims_.end_stopped(Claim(*held));
      assignment_.serve_waiters();
    }
    return access_.not_open(entry.key, id);
  }
  Task& task = found->second;
  if (report->kind == kReopen) return reopen(task, entry, author);
  if (report->kind == kChange) return change(session, task, *report, author);
  if (auto denied = access_.check_holder(session, entry.key, id, mutation.fence))
    return *std::move(denied);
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
    const TaskFailure attempt = attempts_.attempt_of(claim, actor_of(session));
    Metadata metadata{{"task", id}, {"done_by", attempt.by.value()}};
    // A client chooses its own label, so the label cannot identify a quota.
    if (attempt.by != actor_name(author.agent))
      metadata["charged_to"] = actor_name(author.agent).value();
    for (const ProposedWrite& write : report->writes)
      changes.push_back(
          {write.key, ledger_.system_record(write.value, metadata, ledger_.find(write.key).get())});
    attempts_.complete(task, attempt, std::move(report->result), changes);
    changes.push_back({claim_key(claim.pattern), ledger_.system_record(std::nullopt, {})});
  } else {
    attempts_.report_failure(session, claim, *std::move(report), changes);
  }
  ledger_.commit(std::move(changes), author, *permit);
  claims_.note_returned(claim);
  claims_.drop(claim);
  return ledger_.committed();
}

void TaskWrites::on_refused(const Session& session, const Mutation& mutation, Outcome& refusal) {
  const Entry& entry = mutation.entries.front();
  if (!is_final(entry) || !is_report_or_charge(task_write_of(entry)) || !mutation.fence ||
      mutation.resends || !session.rights->allows(Act::kWrite, entry.key.value()))
    return;
  const std::string id(task_id_of(entry.key.value()));
  const Claim* const held = claims_.table().find(entry.key.value());
  if (held == nullptr || held->token != mutation.fence || held->stopping) {
    const std::optional<Task> task = table_.find(id);
    refusal.attempt_end = task ? end_of_attempt(*task, mutation.fence) : AttemptEnd::kLost;
    return;
  }
  if (member_text(std::get<PutOp>(entry.op).bytes, "state") != R"("done")" || !step_.may_delete() ||
      access_.check_holder(session, entry.key, id, mutation.fence))
    return;
  TaskReport report;
  report.why = "its result was refused: " + beginning_of(refusal.text, limits::kTaskWhyBytes / 2);
  report.retry = refusal.reason != Reason::kTooLarge;  // it would be as large again
  const Claim claim = *held;
  std::vector<Change> changes;
  attempts_.report_failure(session, claim, std::move(report), changes);
  ledger_.commit(std::move(changes));
  claims_.note_returned(claim);
  claims_.drop(claim);
  refusal.attempt_end = AttemptEnd::kFailed;
  refusal.revision = ledger_.head();
  assignment_.serve_waiters();
}

// A task stored by an older version may exceed today's size limit.
std::optional<Outcome> TaskWrites::check_result(const Key& key, const TaskReport& report) const {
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

Outcome TaskWrites::reopen(Task& task, const Entry& entry, const Author& author) {
  timers_.follow_wall_clock();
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
  table_.mark_open(task);
  timers_.cancel_expiry(task);
  task.expires_wall_millis = 0;
  return commit_change(task, end_backoff(task), author);
}

Outcome TaskWrites::change(const Session& session, Task& task, const TaskReport& wanted,
                           const Author& author) {
  const Key key = task_key(task.id);
  if (auto denied = access_.check_owner(session, key, task, "change")) return *std::move(denied);
  timers_.follow_wall_clock();
  const TaskQueue::Slot& slot = queue_.slots().at(task.id);
  if (slot.held)
    return ledger_.refusal(key, Code::kConflict, Reason::kNone,
                           fmt::format("the task '{}' is {}; only a waiting task can be changed",
                                       task.id, slot.aside ? "dead" : "held by a worker"));
  table_.set_priority(task, static_cast<std::int32_t>(wanted.priority.value_or(task.priority)));
  if (!wanted.not_before_wall_millis && !wanted.delay_millis)
    return commit_change(task, slot.not_before, author);
  const std::int64_t delay = wanted.delay_millis.value_or(0);
  task.not_before_wall_millis = std::max(wanted.not_before_wall_millis.value_or(0),
                                         delay > 0 ? step_.wall_millis() + delay : 0);
  return commit_change(task, end_backoff(task), author);
}

Instant TaskWrites::end_backoff(Task& task) const {
  // An attempt that missed its deadline may still be running.
  task.retry_after_millis =
      std::max<std::int64_t>((queue_.slots().at(task.id).stopped_at - step_.now()).count, 0);
  const std::int64_t delay =
      std::max(task.retry_after_millis, task.not_before_wall_millis - step_.wall_millis());
  task.retry_wall_millis = delay > 0 ? step_.wall_millis() + delay : 0;
  return ready_at(step_.now(), delay);
}

Outcome TaskWrites::commit_change(const Task& task, Instant not_before, const Author& author) {
  ledger_.commit({table_.task_change(task)}, author);
  queue_.change(task.id, task.priority, not_before);
  return ledger_.committed();
}

}  // namespace waggle::coord
