#include "features/tasks/task.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/hash.h"
#include "base/json/object_writer.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "base/time.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "protocol/writes/mutation.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

using Object = Json::Object;

constexpr std::string_view kTask = "task";
constexpr std::string_view kReport = "task report";
constexpr std::string_view kTaskStates[] = {"open", "done", "dead", "cancelled"};
constexpr std::int64_t kLatest = std::int64_t{1} << 53;

// In any order, and once.
Status read_set(const DocumentFields& fields, const char* name, std::size_t most,
                DocumentFields::CheckName check, std::set<std::string>& out) {
  std::vector<std::string> names;
  Status read = fields.read_names(name, 0, most, check, names);
  out.insert(names.begin(), names.end());
  return read;
}

Status read_amount(const DocumentFields& fields, const char* name, Amount& out) {
  const Json* const value = fields.find(name);
  if (value == nullptr) return {};
  const Result<Amount> amount = parse_amount(value->dump());
  if (!amount || *amount < 0)
    return fields.wrong(name, "a number that is not negative, with at most 18 decimals", *value);
  out = *amount;
  return {};
}

Status read_tree(const DocumentFields& fields, Task& task) {
  for (const auto& read :
       {read_set(fields, "after_tree", limits::kTaskAfter, check_task_id, task.after_tree),
        fields.read_text("parent", limits::kIdBytes, task.parent),
        fields.read_text("fair", limits::kIdBytes, task.fair),
        fields.find("budget") != nullptr ? read_amount(fields, "budget", task.budget.emplace())
                                         : Status()})
    if (!read) return read;
  task.after.insert_range(task.after_tree);
  if (task.after.size() > limits::kTaskAfter)
    return failed(
        Code::kRejected,
        fmt::format(R"(task: "after" and "after_tree" may name at most {} tasks together)",
                    limits::kTaskAfter));
  return task.parent.empty() ? Status() : check_task_id(task.parent);
}

Status read_amendment(const DocumentFields& fields, TaskReport& report) {
  if (report.kind != TaskReport::Kind::kStep) {
    if (fields.find("amount") == nullptr) return failed(Code::kRejected, R"("amount" is missing)");
    return fields.only({"state", "amount", "number"})
        .and_then([&] { return read_amount(fields, "amount", report.amount); })
        .and_then([&] { return fields.read_whole("number", 1, kLatest, report.number); });
  }
  for (const auto& read : {fields.only({"state", "name", "started", "result"}),
                           fields.read_text("name", limits::kStepNameBytes, report.step),
                           fields.read_text("started", limits::kIdBytes, report.started)})
    if (!read) return read;
  if (report.step.empty()) return failed(Code::kRejected, "a step needs a name");
  if (const Json* result = fields.find("result")) report.result = *result;
  // The task's document, its steps and this step enclose it.
  if (report.result && nesting_of(*report.result) + 3 > kJsonNestingMax)
    return failed(Code::kRejected,
                  fmt::format("a step's result may have at most {} levels", kJsonNestingMax - 3));
  if (report.result && !report.started.empty())
    return failed(Code::kRejected, R"("started" excludes "result")");
  return {};
}

Status read_charges(const DocumentFields& fields, Task& task) {
  const Json* const charges = fields.find("charges");
  if (charges == nullptr) return {};
  if (charges->object() == nullptr) return fields.wrong("charges", "an object", *charges);
  for (const auto& [token, last] : *charges->object())
    if (!last.natural(task.charges[FenceToken(parse_number<std::uint64_t>(token).value_or(0))]))
      return fields.wrong("charges", "numbers", last);
  return {};
}

// A large member is in the document only as its stub.
void copy_member(ObjectWriter& out, std::string_view earlier, const std::string& name) {
  if (earlier.empty()) return;
  for (const std::string& stored : {name, name + "_detached"})
    if (const std::string_view text = member_text(earlier, stored); !text.empty())
      return out.add_json(stored, text);
}

Status read_group_limits(const DocumentFields& fields, Task& task) {
  if (fields.find("rate") != nullptr) {
    std::string text;
    if (Status read = fields.read_text("rate", limits::kIdBytes, text); !read) return read;
    const Result<Rate> rate = parse_rate(text);
    if (!rate) return to_status(rate);
    task.rate = *rate;
  }
  if (!task.group.empty() || fields.find("rate") != nullptr)
    task.concurrency = limits::kAnyConcurrency;
  return fields.read_whole("concurrency", 1, limits::kClaims, task.concurrency);
}

Status read_task_change(const DocumentFields& fields, TaskReport& report) {
  Status read = fields.only({"state", "priority", "not_before", "delay_ms"});
  if (read && fields.find("priority") != nullptr)
    read = fields.read_whole("priority", -limits::kTaskPriority, limits::kTaskPriority,
                             report.priority.emplace());
  if (read && fields.find("not_before") != nullptr)
    read = fields.read_whole("not_before", 0, kLatest, report.not_before_wall_millis.emplace());
  if (read && fields.find("delay_ms") != nullptr)
    read = fields.read_whole("delay_ms", 0, kLongestWait.count, report.delay_millis.emplace());
  return read;
}

Status read_schedule(const DocumentFields& fields, Task& task) {
  for (const auto& read :
       {fields.read_whole("deadline_ms", limits::kClaimMillisMin, limits::kClaimMillisMax,
                          task.deadline_millis),
        fields.read_whole("not_before", 0, kLatest, task.not_before_wall_millis),
        fields.read_whole("delay_ms", 0, kLongestWait.count, task.delay_millis),
        fields.read_text("group", limits::kIdBytes, task.group), read_group_limits(fields, task),
        fields.read_text("traceparent", 256, task.traceparent)})
    if (!read) return read;
  if (task.group.empty() && task.concurrency != 0)
    return failed(Code::kRejected, R"(task: give "group" together with "concurrency" or "rate")");
  if (!task.traceparent.empty() && !is_traceparent(task.traceparent))
    return fields.wrong("traceparent", "a W3C trace context, 00-TRACE_ID-PARENT_ID-FLAGS",
                        json_text(task.traceparent));
  return {};
}

Result<Task> read_given_task(std::string_view id, const DocumentFields& fields) {
  Task task;
  task.id = id;
  if (Status read = fields.read_text("title", 1024, task.title); !read)
    return std::unexpected(std::move(read.error()));
  if (task.title.empty()) return failed(Code::kRejected, "task: \"title\" is missing");
  if (const Json* body = fields.find("body")) task.body = *body;
  for (const auto& read :
       {read_set(fields, "needs", limits::kTaskNeeds, check_capability, task.needs),
        fields.read_whole("priority", -limits::kTaskPriority, limits::kTaskPriority, task.priority),
        read_set(fields, "after", limits::kTaskAfter, check_task_id, task.after),
        fields.read_flag("always", task.always),
        fields.read_whole("retries", 0, limits::kTaskRetries, task.retries),
        fields.read_whole("backoff_ms", 0, limits::kTaskBackoffMillisMax, task.backoff_millis),
        read_schedule(fields, task), read_tree(fields, task)})
    if (!read) return std::unexpected(read.error());
  if (task.after.contains(task.id))
    return failed(Code::kRejected, "task: \"after\": a task cannot depend on itself");
  return task;
}

Status read_failures(const DocumentFields& fields, const char* name,
                     std::vector<TaskFailure>& failures) {
  const Json* value = fields.find(name);
  if (value == nullptr) return {};
  if (value->array() == nullptr) return fields.wrong(name, "a list", *value);
  for (const Json& item : *value->array()) {
    if (item.object() == nullptr) return fields.wrong(name, "objects", item);
    const DocumentFields of(kTask, *item.object());
    TaskFailure failure;
    std::string by;
    std::uint64_t token = 0;
    for (const auto& read : {of.read_text("by", 2 * limits::kIdBytes, by),
                             of.read_whole("at", 0, kLatest, failure.wall_millis),
                             of.read_text("why", limits::kTaskWhyBytes, failure.why),
                             of.read_text("output", limits::kTaskOutputBytes, failure.output),
                             of.read_flag("throttled", failure.throttled),
                             of.read_whole("repeats", 0, UINT32_MAX, failure.repeats),
                             of.read_whole("token", 0, kLatest, token),
                             of.read_whole("started_at", 0, kLatest, failure.started_wall_millis),
                             of.read_flag("lost", failure.lost)})
      if (!read) return read;
    failure.token = FenceToken(token);
    failure.by = AgentId(by);
    failures.push_back(std::move(failure));
  }
  return {};
}

Json failures_json(const std::vector<TaskFailure>& failures) {
  Json::Array list;
  for (const TaskFailure& failure : failures) {
    Object one{{"by", failure.by.value()}, {"at", failure.wall_millis}, {"why", failure.why}};
    if (!failure.output.empty()) one["output"] = failure.output;
    if (failure.throttled) one["throttled"] = true;
    if (failure.repeats > 0) one["repeats"] = failure.repeats;
    if (failure.token) one["token"] = failure.token.value();
    if (failure.started_wall_millis > 0) one["started_at"] = failure.started_wall_millis;
    if (failure.lost) one["lost"] = true;
    list.emplace_back(std::move(one));
  }
  return list;
}

}  // namespace

std::string_view to_text(TaskState state) {
  return kTaskStates[static_cast<std::size_t>(state)];
}

Result<TaskState> task_state_of(std::string_view word) {
  const auto found = std::ranges::find(kTaskStates, word);
  if (found != std::end(kTaskStates))
    return static_cast<TaskState>(found - std::begin(kTaskStates));
  return failed(Code::kRejected,
                fmt::format("task: \"state\": expected open, done, dead or cancelled, got '{}'",
                            word.substr(0, 64)));
}

std::map<std::string, DependencyOutcome> dependency_outcomes(std::string_view granted) {
  const auto text_in = [](const Json& outcome, std::string_view name) {
    const Json* const value = outcome.find(name);
    return value != nullptr && value->text() != nullptr ? *value->text() : std::string();
  };
  std::map<std::string, DependencyOutcome> outcomes;
  if (const Result<Object> all = document_object(kTask, member_text(granted, "outcomes")))
    for (const auto& [id, one] : *all) outcomes[id] = {text_in(one, "state"), text_in(one, "why")};
  return outcomes;
}

TaskWrite task_write_of(const Entry& write) {
  using enum TaskWrite;
  const auto* const put = std::get_if<PutOp>(&write.op);
  if (put == nullptr || !is_task_key(write.key.value())) return kOther;
  const auto has = [&](std::string_view name) { return !member_text(put->bytes, name).empty(); };
  const std::string_view state = member_text(put->bytes, "state");
  if (state == R"("done")") return kDone;
  if (state == R"("failed")") return kFailed;
  if (state == R"("charge")") return kCharge;
  if (state == R"("budget")") return kBudget;
  if (state == R"("step")")
    return has("result") ? kStepResult : has("started") ? kStepStart : kStepRemoval;
  return has("parent") ? kSpawn : kOther;
}

std::string child_id(std::string_view parent, std::string_view name) {
  constexpr std::size_t kHashDigits = 20;
  std::string id = fmt::format("{}.{}", parent, name);
  if (!name.contains('.') && check_task_id(id)) return id;
  return fmt::format("{}.{}", parent.substr(0, limits::kIdBytes - kHashDigits - 1),
                     to_hex(hash128(fmt::format("{} {}", parent, name))).substr(0, kHashDigits));
}

AttemptEnd end_of_attempt(const Task& task, FenceToken token) {
  if (task.state == TaskState::kDone && task.reported_under == token) return AttemptEnd::kDone;
  if (const auto failure = std::ranges::find(task.failures, token, &TaskFailure::token);
      failure != task.failures.end()) {
    if (failure->lost) return AttemptEnd::kLost;
    if (failure->why == kDeadlinePassed) return AttemptEnd::kTimedOut;
    return failure->throttled ? AttemptEnd::kThrottled : AttemptEnd::kFailed;
  }
  const auto stop = std::ranges::find(task.stops, token, &TaskFailure::token);
  if (stop != task.stops.end() && stop->why != "cancelled")
    return stop->lost ? AttemptEnd::kLost : AttemptEnd::kGivenBack;
  // The cancellation of a prefetched task lists no attempt.
  return task.state == TaskState::kCancelled && is_last_attempt(task, token)
             ? AttemptEnd::kCancelled
             : AttemptEnd::kLost;
}

bool is_last_attempt(const Task& task, FenceToken token) {
  const auto is_later = [&](const TaskFailure& one) { return one.token > token; };
  return task.reported_under <= token && std::ranges::none_of(task.failures, is_later) &&
         std::ranges::none_of(task.stops, is_later);
}

void note_attempt(std::vector<TaskFailure>& attempts, TaskFailure attempt) {
  attempts.push_back(std::move(attempt));
  if (attempts.size() > limits::kTaskFailures) attempts.erase(attempts.begin());
}

Key task_key(std::string_view id) {
  return Key(std::string(kTaskKeys).append(id));
}

Key task_group_key(std::string_view group) {
  return Key(std::string(kTaskGroupKeys).append(group));
}

std::string_view task_id_of(std::string_view key) {
  return key.substr(kTaskKeys.size());
}

Status check_task_id(std::string_view id) {
  return check_document_id("task", id, kTaskIdMarks);
}

Status check_task_group(std::string_view name) {
  if (!name.empty() && name.size() <= limits::kIdBytes) return {};
  return failed(Code::kRejected, fmt::format("group: expected 1 to {} bytes, got {}",
                                             limits::kIdBytes, name.size()));
}

Status check_capability(std::string_view name) {
  if (!name.empty() && name.size() <= limits::kIdBytes && is_utf8(name)) return {};
  return failed(Code::kRejected, fmt::format("capability: expected 1 to {} bytes of UTF-8, got {}",
                                             limits::kIdBytes, name.size()));
}

bool is_traceparent(std::string_view text) {
  // Later versions may append fields.
  constexpr std::string_view kForm = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const auto fits = [](char wanted, char c) {
    return wanted == '-' ? c == '-' : std::string_view("0123456789abcdef").contains(c);
  };
  return text.size() <= 256 && std::ranges::equal(kForm, text.substr(0, kForm.size()), fits) &&
         std::ranges::all_of(text, [&](char c) { return c == '-' || fits('x', c); });
}

Result<Task> read_task(std::string_view id, std::string_view json) {
  if (Status shape = check_task_id(id); !shape) return std::unexpected(std::move(shape.error()));
  const Result<Object> object = document_object(kTask, json);
  if (!object) return std::unexpected(object.error());
  return read_task(id, *object);
}

Result<Task> read_task(std::string_view id, const Object& document) {
  static const std::set<std::string, std::less<>> kGiven = {
      "title",      "body",        "needs",       "priority",   "after",
      "retries",    "backoff_ms",  "deadline_ms", "not_before", "delay_ms",
      "group",      "concurrency", "traceparent", "always",     "rate",
      "after_tree", "budget",      "fair",        "parent"};
  if (Status shape = check_task_id(id); !shape) return std::unexpected(std::move(shape.error()));
  const DocumentFields fields(kTask, document);
  if (Status known = fields.only(kGiven); !known) return std::unexpected(std::move(known.error()));
  return read_given_task(id, fields);
}

Result<TaskReport> read_task_report(std::string_view json) {
  const Result<Object> object = document_object(kReport, json);
  if (!object) return std::unexpected(object.error());
  return read_task_report(*object);
}

Result<TaskReport> read_task_report(const Object& document) {
  const DocumentFields fields(kReport, document);
  std::string state;
  if (Status read = fields.read_text("state", 16, state); !read)
    return std::unexpected(std::move(read.error()));
  TaskReport report;
  Status read;
  if (state == "done") {
    read = fields.only({"state", "result", "writes"});
    if (const Json* result = fields.find("result")) report.result = *result;
    if (read) read = read_writes(fields, report.writes);
  } else if (state == "failed") {
    report.kind = TaskReport::Kind::kFailed;
    read = fields.only({"state", "why", "output", "retry", "retry_after_ms", "throttled"});
    if (read) read = fields.read_flag("throttled", report.throttled);
    report.why = report.throttled ? "it was throttled" : "it failed";
    if (read) read = fields.read_text("why", limits::kTaskWhyBytes, report.why);
    if (read) read = fields.read_text("output", limits::kTaskOutputBytes, report.output);
    if (read) read = fields.read_flag("retry", report.retry);
    if (read && report.throttled && !report.retry)
      read = failed(Code::kRejected, "a throttled task is always retried");
    if (read && fields.find("retry_after_ms") != nullptr)
      read = fields.read_whole("retry_after_ms", 0, limits::kClaimMillisMax,
                               report.retry_after_millis.emplace());
  } else if (state == "open") {
    report.kind = document.size() == 1 ? TaskReport::Kind::kReopen : TaskReport::Kind::kChange;
    read = read_task_change(fields, report);
  } else if (state == "charge" || state == "budget" || state == "step") {
    using enum TaskReport::Kind;
    report.kind = state == "charge" ? kCharge : state == "step" ? kStep : kBudget;
    read = read_amendment(fields, report);
  } else {
    return fields.wrong("state", "done, failed, or open (to retry a dead task)", json_text(state));
  }
  if (!read) return std::unexpected(std::move(read.error()));
  return report;
}

std::string to_json(const Task& task, std::string_view earlier, std::string_view steps) {
  ObjectWriter out;
  out.add("added", task.added.value());
  out.add("added_at", task.added_wall_millis);
  std::vector<std::string> after;
  std::ranges::set_difference(task.after, task.after_tree, std::back_inserter(after));
  if (!after.empty()) out.add("after", json_texts(after));
  if (!task.after_tree.empty()) out.add("after_tree", json_texts(task.after_tree));
  if (task.always) out.add("always", true);
  if (task.attempts > 0) out.add("attempts", task.attempts);
  out.add("backoff_ms", task.backoff_millis);
  if (task.body)
    out.add("body", *task.body);
  else
    copy_member(out, earlier, "body");
  if (task.budget) out.add("budget", amount_json(*task.budget));
  out.add("by", task.by.value());
  Object charges;
  for (const auto& [token, last] : task.charges) charges[std::to_string(token.value())] = last;
  if (!charges.empty()) out.add("charges", std::move(charges));
  if (!task.group.empty()) out.add("concurrency", task.concurrency);
  if (task.cost > 0) out.add("cost", amount_json(task.cost));
  if (task.deadline_millis > 0) out.add("deadline_ms", task.deadline_millis);
  if (task.deleted_cost > 0) out.add("deleted_cost", amount_json(task.deleted_cost));
  if (task.deleted_tasks > 0) out.add("deleted_tasks", task.deleted_tasks);
  if (task.ended_wall_millis > 0) out.add("ended_at", task.ended_wall_millis);
  if (!task.ended_by.empty()) out.add("ended_by", task.ended_by.value());
  if (task.expires_wall_millis > 0) out.add("expires_at", task.expires_wall_millis);
  if (!task.failures.empty()) out.add("failures", failures_json(task.failures));
  if (!task.fair.empty()) out.add("fair", task.fair);
  if (!task.group.empty()) out.add("group", task.group);
  if (!task.needs.empty()) out.add("needs", json_texts(task.needs));
  if (task.not_before_wall_millis > 0) out.add("not_before", task.not_before_wall_millis);
  if (!task.parent.empty()) out.add("parent", task.parent);
  if (task.priority != 0) out.add("priority", task.priority);
  if (task.rate.starts > 0) out.add("rate", to_text(task.rate));
  if (task.reported_under) out.add("reported_under", task.reported_under.value());
  if (task.result)
    out.add("result", *task.result);
  else if (task.state == TaskState::kDone)
    copy_member(out, earlier, "result");
  out.add("retries", task.retries);
  if (task.retry_after_millis > 0) out.add("retry_after_ms", task.retry_after_millis);
  if (task.retry_wall_millis > 0) out.add("retry_at", task.retry_wall_millis);
  if (task.started_wall_millis > 0) out.add("started_at", task.started_wall_millis);
  out.add("state", to_text(task.state));
  if (task.state == TaskState::kOpen || task.state == TaskState::kDead) {
    if (steps.empty()) steps = member_text(earlier, "steps");
    if (!steps.empty()) out.add_json("steps", steps);
  }
  if (!task.stops.empty()) out.add("stops", failures_json(task.stops));
  out.add("title", task.title);
  if (!task.traceparent.empty()) out.add("traceparent", task.traceparent);
  if (task.tree_cancelled) out.add("tree_cancelled", true);
  return std::move(out).finish();
}

Json::Array attempts_json(const Task& task) {
  Json::Array items;
  const auto add = [&](const TaskFailure& attempt, std::string_view outcome) -> Json& {
    Json& item = items.emplace_back(Json::object(
        {{"worker", attempt.by.value()}, {"outcome", outcome}, {"ended_ms", attempt.wall_millis}}));
    return attempt.started_wall_millis > 0 ? item.set("started_ms", attempt.started_wall_millis)
                                           : item;
  };
  auto stop = task.stops.begin();
  const auto add_stops_before = [&](std::int64_t at) {
    for (; stop != task.stops.end() && stop->wall_millis < at; ++stop) add(*stop, stop->why);
  };
  for (const TaskFailure& failure : task.failures) {
    add_stops_before(failure.wall_millis);
    Json& item = add(failure, "failed").set("why", failure.why);
    if (!failure.output.empty()) item.set("output", failure.output);
  }
  add_stops_before(INT64_MAX);
  if (task.state == TaskState::kDone)
    add({.by = task.ended_by,
         .wall_millis = task.ended_wall_millis,
         .why = {},
         .started_wall_millis = task.started_wall_millis},
        "done");
  return items;
}

Result<Task> recover_task(std::string_view id, std::string_view json) {
  const Result<Object> object = document_object(kTask, json);
  if (!object) return std::unexpected(object.error());
  const DocumentFields fields(kTask, *object);
  Result<Task> task = read_given_task(id, fields);
  if (!task) return task;
  std::string by;
  std::string ended_by;
  std::string state;
  std::uint64_t added = 0;
  std::uint64_t reported_under = 0;
  for (const auto& read :
       {fields.read_text("by", 2 * limits::kIdBytes, by),
        fields.read_text("ended_by", 2 * limits::kIdBytes, ended_by),
        fields.read_text("state", 16, state), fields.read_whole("added", 0, kLatest, added),
        fields.read_whole("added_at", 0, kLatest, task->added_wall_millis),
        fields.read_whole("attempts", 0, limits::kTaskRetries + 1, task->attempts),
        fields.read_whole("retry_at", 0, kLatest, task->retry_wall_millis),
        fields.read_whole("retry_after_ms", 0, kLatest, task->retry_after_millis),
        fields.read_whole("ended_at", 0, kLatest, task->ended_wall_millis),
        fields.read_whole("expires_at", 0, kLatest, task->expires_wall_millis),
        fields.read_whole("reported_under", 0, kLatest, reported_under),
        fields.read_whole("started_at", 0, kLatest, task->started_wall_millis),
        fields.read_whole("deleted_tasks", 0, kLatest, task->deleted_tasks),
        fields.read_flag("tree_cancelled", task->tree_cancelled),
        read_amount(fields, "cost", task->cost),
        read_amount(fields, "deleted_cost", task->deleted_cost), read_charges(fields, *task),
        read_failures(fields, "failures", task->failures),
        read_failures(fields, "stops", task->stops)})
    if (!read) return std::unexpected(read.error());
  const Result<TaskState> known = task_state_of(state);
  if (!known) return std::unexpected(known.error());
  task->by = AgentId(by);
  task->ended_by = AgentId(ended_by);
  task->state = *known;
  task->added = Revision(added);
  task->reported_under = FenceToken(reported_under);
  if (const Json* result = fields.find("result")) task->result = *result;
  return task;
}

std::int64_t backoff_of(const Task& task) {
  std::int64_t millis = task.backoff_millis;
  for (std::uint32_t n = 1; n < task.attempts && millis < limits::kTaskBackoffMillisMax; ++n)
    millis *= 2;
  return std::min(millis, limits::kTaskBackoffMillisMax);
}

}  // namespace waggle
