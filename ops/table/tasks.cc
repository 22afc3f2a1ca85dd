// Operations on the task queue.

#include "ops/table/tasks.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "features/tasks/task_filter.h"
#include "ops/builders.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "ops/input/timestamp.h"
#include "ops/json/record_json.h"
#include "ops/queries/inspection.h"
#include "ops/queries/records.h"
#include "ops/queries/tasks.h"
#include "ops/queries/waits.h"
#include "ops/table/documents.h"
#include "ops/table/rows.h"
#include "protocol/messages/claims.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

// A delay counts from the commit, by the coordinator's clock.
Status add_start_time(Json& task, const std::string& given) {
  if (const Result<std::int64_t> delay = parse_duration(given == "now" ? "0s" : given)) {
    task.set("delay_ms", *delay);
  } else if (const Result<std::int64_t> micros = parse_timestamp(given)) {
    task.set("not_before", std::max<std::int64_t>((*micros + 999) / 1'000, 0));
  } else {
    return wrong_type("not_before", "a delay such as 10m, or a time such as 2030-01-31T09:00:00Z",
                      given);
  }
  return {};
}

Status build_task_claim(Request& request) {
  const Arguments& arguments = request.arguments;
  const bool named = arguments.has("task_id");
  if (named && arguments.text("of") != "*") return wrong(R"("task_id" excludes "of")");
  if (Status valid = named ? check_task_argument(request) : Status(); !valid) return valid;
  return set_claim_command(request, ClaimVerb::kTake,
                           std::string(kTaskKeys) + arguments.text(named ? "task_id" : "of"));
}

Status set_worker_report(Request& request, const Result<std::string>& report) {
  if (!report) return std::unexpected(report.error());
  if (request.agent.empty() && !request.arguments.has("token"))
    return wrong(R"("token" is required: give the fencing token of the task's claim)");
  Status valid = set_task_write(request, PutOp{ContentType::kJson, *report});
  if (request.arguments.flag("final"))
    get_as<WriteCommand>(*request.command).entries.front().metadata[kFinalMetadata] = "true";
  return valid;
}

Status build_task_done(Request& request) {
  const Json* result = request.arguments.find("result");
  return set_worker_report(request, task_done_report(result != nullptr ? result->dump() : "",
                                                     request.arguments.text("writes")));
}

Status build_task_fail(Request& request) {
  const Arguments& arguments = request.arguments;
  std::optional<std::int64_t> delay;
  if (!arguments.text("retry_after").empty()) {  // an absent header is empty in a shell
    const auto millis = parse_delay(arguments.text("retry_after"), SystemClock().now().wall_millis);
    if (!millis) return wrong(R"("retry_after": )" + millis.error().text);
    delay = *millis;
  }
  if (delay && !arguments.flag("retry")) return wrong(R"("retry_after" excludes "retry")");
  return set_worker_report(
      request, task_failed_report(arguments.text("why"), arguments.flag("retry"), delay,
                                  arguments.text("output"), arguments.flag("throttled")));
}

Status build_task_wait(Request& request) {
  Result<AwaitQuery> query =
      task_wait_query(request.arguments.texts("task_id"), request.arguments.millis("wait"));
  if (!query) return std::unexpected(query.error());
  query->trees = request.arguments.flag("tree");
  request.command = AwaitCommand{{}, *std::move(query)};
  return {};
}

Status build_task_retry(Request& request) {
  Status valid = set_task_write(request, PutOp{ContentType::kJson, task_retry_report()});
  get_as<WriteCommand>(*request.command).entries.front().metadata[kEndBackoffMetadata] = "true";
  return valid;
}

Status build_task_change(Request& request) {
  const Arguments& arguments = request.arguments;
  Json fields = Json::Object{};
  if (const Json* priority = arguments.find("priority")) fields.set("priority", *priority);
  if (arguments.has("not_before"))
    if (Status valid = add_start_time(fields, arguments.text("not_before")); !valid) return valid;
  const Result<std::string> report = task_change_report(*fields.object());
  return report ? set_task_write(request, PutOp{ContentType::kJson, *report}) : to_status(report);
}

Status set_group_write(Request& request, const std::string& report) {
  const std::string group = request.arguments.text("group");
  set_document_write(request, task_group_key(group), PutOp{ContentType::kJson, report});
  if (Status valid = check_task_group(group); !valid) return valid;
  return to_status(change_group({}, report, Instant{0}));
}

Status build_task_pause(Request& request) {
  if (!request.arguments.has("duration")) return set_group_write(request, kPauseReport);
  const std::int64_t millis = request.arguments.millis("duration");
  if (millis == 0 || millis > kLongestWait.count)
    return wrong(
        fmt::format(R"("duration" must be from 1ms to {})", duration_text(kLongestWait.count)));
  return set_group_write(request, timed_pause_report(millis));
}

Status build_task_limit(Request& request) {
  const Arguments& arguments = request.arguments;
  Json report = Json::object({{"state", "limited"}});
  if (arguments.flag("clear")) report.set("clear", true);
  if (arguments.texts("rate").size() > limits::kRateWindowsPerGroup)
    return wrong(fmt::format("a group can have at most {} rates", limits::kRateWindowsPerGroup));
  for (const std::string& rate : arguments.texts("rate"))
    if (const Result<Rate> read = parse_rate(rate); !read) return to_status(read);
  if (arguments.has("rate")) report.set("rates", json_texts(arguments.texts("rate")));
  if (arguments.has("concurrency")) report.set("concurrency", arguments.natural("concurrency"));
  if (report.members().size() == 1) return wrong(R"(give "rate", "concurrency" or "clear")");
  return set_group_write(request, report.canonical());
}

// For a view whose rows are `name` in the reply.
Result<Reply> list_view(ClientExecutor& executor, const Request& request, const char* name) {
  const Arguments& arguments = request.arguments;
  const Result<ViewPage> page =
      read_view(executor, {.view = std::string(request.operation->name)},
                arguments.has("limit") ? arguments.natural("limit") : SIZE_MAX);
  // A swarm that does not exist has none.
  if (!page && page.error().code != Code::kNotFound) return std::unexpected(page.error());
  return Reply{Json::object({{name, page ? page->items : Json::Array()}})};
}

Result<Reply> call_task_groups(ClientExecutor& executor, const Request& request) {
  return list_view(executor, request, "groups");
}

Result<Reply> call_task_workers(ClientExecutor& executor, const Request& request) {
  (void)inspect_swarm(executor,
                      {.view = "probe_holders"});  // finds the connections that have closed
  return list_view(executor, request, "workers");
}

Status build_task_cancel(Request& request) {
  Status valid = set_task_write(request, DeleteOp{});
  if (request.arguments.flag("dependents"))
    get_as<WriteCommand>(*request.command).entries.front().metadata[kDependentsMetadata] = "true";
  return valid;
}

Status build_task_list(Request& request) {
  Arguments& arguments = request.arguments;
  if (!arguments.has("stage") && !arguments.flag("all")) arguments.set("stage", "active");
  return to_status(read_task_filter(task_filter_text(arguments)));
}

Result<Reply> call_task_list(ClientExecutor& executor, const Request& request) {
  Result<Json::Array> tasks = list_tasks(executor, request.arguments);
  if (!tasks) return std::unexpected(tasks.error());
  Reply reply{};
  reply.body.set("tasks", *std::move(tasks));
  return reply;
}

// Commits `write` to each matching task, and returns the ids of those that it changed.
Result<Reply> write_to_matching(ClientExecutor& executor, const Request& request, Entry write,
                                const char* participle) {
  const bool cancels = std::holds_alternative<DeleteOp>(write.op);
  Arguments filters = request.arguments;
  filters.set("bodies", false);
  const Result<Json::Array> tasks = list_tasks(executor, filters);
  if (!tasks) return std::unexpected(tasks.error());
  // Retries go oldest first, or an "always" task could start before its dependencies are open
  // again. Cancellations go newest first, so that a task's dependents are gone before it.
  std::map<std::uint64_t, std::string> in_order;
  for (const Json& item : *tasks) {
    const Arguments task(item);
    in_order.emplace(cancels ? ~task.natural("added") : task.natural("added"), task.text("id"));
  }
  std::vector<Entry> writes;
  for (const auto& [place, id] : in_order) {
    write.key = task_key(id);
    writes.push_back(write);
  }
  Json::Array changed;
  std::optional<Error> error;
  const Status sent = executor.commit_each(writes, [&](const Entry& entry, const Reply& reply) {
    // It may have been retried or have ended since the listing.
    const bool needless =
        (reply.code == Code::kConflict && !cancels) ||
        (!reply.ok() && Arguments(reply.body).text("reason") == to_text(Reason::kClosed));
    if (reply.ok())
      changed.emplace_back(task_id_of(entry.key.value()));
    else if (!needless)
      error = Error{reply.code, reply.message};
  });
  if (!sent) error = sent.error();
  if (error)
    return failed(error->code,
                  fmt::format("{} ({} of {} tasks were {}{})", error->text, changed.size(),
                              in_order.size(), participle,
                              changed.empty() ? "" : ": " + printable(Json(changed).dump(), 500)));
  return Reply{Json::object({{participle, std::move(changed)}})};
}

Result<Reply> call_task_retry_all(ClientExecutor& executor, const Request& request) {
  return write_to_matching(executor, request,
                           {{}, {}, PutOp{ContentType::kJson, task_retry_report()}, {}}, "retried");
}

Status build_task_cancel_all(Request& request) {
  Arguments& arguments = request.arguments;
  bool filtered = arguments.has("stage");
  for (const char* name : {"of", "title", "search", "why", "group", "needs", "by"}) {
    if (arguments.has(name) && arguments.text(name).empty())
      return wrong(fmt::format(R"("{}" is empty, so it would match every task)", name));
    filtered = filtered || arguments.has(name);
  }
  if (!filtered && !arguments.flag("all"))
    return wrong(R"(give a filter such as "group", or "all" to cancel every open and dead task)");
  arguments.erase("all");
  return build_task_list(request);
}

Result<Reply> call_task_cancel_all(ClientExecutor& executor, const Request& request) {
  Entry write{{}, {}, DeleteOp{}, {}};
  if (request.arguments.flag("dependents")) write.metadata[kDependentsMetadata] = "true";
  return write_to_matching(executor, request, std::move(write), "cancelled");
}

Result<Reply> call_task_show(ClientExecutor& executor, const Request& request) {
  Result<Json> task = show_task(executor, request.arguments.text("task_id"));
  if (!task) return std::unexpected(task.error());
  return Reply{*std::move(task)};
}

std::vector<Parameter> with_task_filters(std::vector<Parameter> own) {
  using enum ParameterType;
  own.insert(own.end(), {{"of", kString, "--of GLOB", "Only tasks whose ids match"},
                         {"title", kString, "--title TEXT", "Only titles that contain this text"},
                         {"why", kString, "--why TEXT",
                          "Only tasks whose last failure or its output contains this text"},
                         {"group", kString, "--group NAME", "Only tasks of this group"},
                         {"needs", kString, "--needs NAME", "Only tasks that need this capability"},
                         {"by", kString, "--by AGENT", "Only tasks that this agent added"},
                         Parameter{"order", kString, "--order", "Which tasks come first"}
                             .one_of({"priority", "oldest", "newest"})
                             .defaults_to("priority"),
                         {"limit", kPositive, "--limit N", "Only the first N tasks"}});
  return own;
}

std::vector<Parameter> retry_filters() {
  std::vector<Parameter> filters = with_task_filters(
      {{"search", ParameterType::kString, "", "Only tasks whose id or title contains this text"}});
  filters.push_back(
      Parameter{"stage", ParameterType::kString, "--stage", "Only dead tasks can be retried"}
          .one_of({"dead"})
          .defaults_to("dead"));
  return filters;
}

std::vector<Parameter> cancel_filters() {
  return with_task_filters(
      {{"all", ParameterType::kFlag, "--all", "Cancel all open and dead tasks"},
       {"stage", ParameterType::kNames, "--stage STAGE,...",
        "Only these: waits, ready, held, later, dead; open; paused, throttled, over_budget"}});
}

// On the command line, --all or a filter selects the row for all matching tasks.
std::vector<Parameter> or_filters(std::vector<Parameter> own,
                                  const std::vector<Parameter>& filters) {
  for (const Parameter& filter : filters)
    if (!filter.syntax.empty()) own.push_back(filter.cli_only());
  return own;
}

}  // namespace

Status check_task_argument(Request& request) {
  return check_task_id(request.arguments.text("task_id"));
}

Status set_task_write(Request& request, Op op) {
  set_document_write(request, task_key(request.arguments.text("task_id")), std::move(op));
  return check_task_argument(request);
}

Status build_task_add(Request& request) {
  Arguments& arguments = request.arguments;
  Result<Json> task =
      draft_document(arguments, "task",
                     {"needs", "priority", "after", "retries", "group", "concurrency", "rate",
                      "traceparent", "after_tree", "budget", "fair", "parent"});
  if (!task) return std::unexpected(task.error());
  if (arguments.flag("always")) task->set("always", true);
  if (arguments.has("backoff")) task->set("backoff_ms", arguments.millis("backoff"));
  if (arguments.has("deadline")) task->set("deadline_ms", arguments.millis("deadline"));
  if (arguments.has("not_before"))
    if (Status valid = add_start_time(*task, arguments.text("not_before")); !valid) return valid;
  const std::string text = task->canonical();
  if (const auto valid = read_task(arguments.text("task_id"), text); !valid)
    return std::unexpected(valid.error());
  if (Status valid = set_task_write(request, PutOp{ContentType::kJson, text}); !valid) return valid;
  return read_expiry(arguments, get_as<WriteCommand>(*request.command).entries[0].expires_millis);
}

Result<Reply> write_existing_task(ClientExecutor& executor, const Request& request) {
  const auto task = find_document(executor.client(), "task", kTaskKeys,
                                  request.arguments.text("task_id"), executor.options());
  if (!task) return std::unexpected(task.error());
  return executor.run_command(request);
}

std::vector<Parameter> new_task_parameters() {
  using enum ParameterType;
  return {{"title", kString, "TITLE", "Short description"},
          Parameter{"body", kJson, "--body TEXT", "Details, as JSON or text"}
              .free_text()
              .may_be_empty(),
          {"needs", kStrings, "--needs NAME,...", "Capabilities that a worker must have"},
          {"priority", kInteger, "--priority N", "Higher runs first; -1000 to 1000 [0]"},
          {"after", kStrings, "--after ID,...", "Tasks that must finish first"},
          {"always", kFlag, "--always", "Also run if those tasks are dead, cancelled or blocked"},
          {"retries", kNatural, "--retries N", "Maximum number of retries [3]"},
          {"backoff", kDuration, "--backoff TIME",
           "Delay before the first retry; doubles each time [1s]"},
          {"deadline", kDuration, "--deadline TIME", "An attempt fails after this time"},
          {"not_before", kString, "--not-before TIME", "Earliest start: a delay or a timestamp"},
          {"group", kString, "--group NAME", "Group that shares a concurrency or rate limit"},
          {"concurrency", kPositive, "--concurrency N", "Tasks of the group that run at once"},
          {"traceparent", kString, "--traceparent TEXT", "W3C trace context for the worker"},
          metadata_parameter(),
          {"rate", kString, "--rate N/TIME", "Most starts in the group per time, such as 60/m"},
          {"expires", kDuration, "--expires TIME", "Start no attempt later than this from now"},
          {"after_tree", kStrings, "--after-tree ID,...",
           "Tasks that must finish first with all their descendants"},
          {"budget", kAmount, "--budget AMOUNT",
           "Start none of its tree once that has spent this much"}};
}

std::vector<Operation> task_rows() {
  using enum ParameterType;
  const Parameter id = Parameter{"task_id", kString, "TASK", "Task id"}.required();
  const Parameter group = Parameter{"group", kString, "GROUP", "Name of the group"}.required();
  const Parameter dependents{"dependents", kFlag, "--dependents",
                             "Also cancel all tasks that cannot run without it"};
  const Parameter final{"final", kFlag, "", "The work is over, so a refusal also ends the attempt"};
  std::vector<Parameter> add = new_task_parameters();
  add.insert(add.begin() + 1, {{"task", kDocument, "--file FILE",
                                "The whole task as a JSON document, instead of separate options"},
                               {"task_id", kString, "--id ID", "Task id; random by default"}});
  add.emplace_back("fair", kString, "--fair NAME",
                   "The customer, whose tasks take turns with those of others");
  std::vector<Parameter> cancel_all = cancel_filters();
  cancel_all.push_back(dependents);
  return {
      {.name = "task_add",
       .command = "task add",
       .summary = "Add a task to the queue",
       .effect = Effect::kWrite,
       .parameters = add,
       .example = R"({"title":"count the words","needs":["python"]})",
       .cli_example = "'count the words' --needs python --after fetch",
       .cli_help = "Prints the task id. --file - reads standard input.",
       .build = build_task_add,
       .generated_id = "task_id"},
      {.name = "task_claim",
       .command = "task claim",
       .summary = "Claim the next ready task",
       .effect = Effect::kWrite,
       .parameters = acquiring(
           {{"can", kStrings, "--can NAME,...", "Capabilities of this worker"},
            Parameter{"of", kString, "--of GLOB", "Only tasks whose ids match"}.defaults_to("*"),
            {"task_id", kString, "", "Only this task"},
            {"keep_place", kFlag, "",
             "If it is cancelled, keep its place in the group until you release it"},
            {"batch", kPositive, "",
             "Maximum number of short tasks that an agent prefetches; a client fetches one"},
            {"ahead", kFlag, "",
             "With batch: only a prefetched task, which counts as started once you renew it"},
            {"survive_rejoin", kFlag, "",
             "The claim outlives this membership, and ends only by its ttl"}}),
       .example = R"({"can":["python"],"wait":"1h"})",
       .cli_example = "--can python --wait 1h",
       .cli_help = "Prints the task id and the fencing token; --json also prints the task.\n"
                   "Renew the claim with `waggle claim renew '~task/ID' --token N`.\n"
                   "Exit codes: 3 no task is ready, 6 none became ready within --wait.",
       .build = build_task_claim},
      {.name = "task_done",
       .command = "task done",
       .summary = "Report a task as done",
       .effect = Effect::kWrite,
       .parameters = {id,
                      token_parameter(),
                      Parameter{"result", kJson, "--result TEXT",
                                "Result to store with the task, as JSON or text"}
                          .free_text()
                          .may_be_empty(),
                      {"writes", kWrites, "--write KEY=VALUE",
                       "Values to write in the same commit"},
                      final},
       .example = R"({"task_id":"fetch","result":42})",
       .cli_example = "fetch --result 42 --token 7",
       .build = build_task_done,
       .call = write_existing_task},
      {.name = "task_fail",
       .command = "task fail",
       .summary = "Report a failed attempt",
       .effect = Effect::kWrite,
       .parameters =
           {id,
            token_parameter(),
            Parameter{"why", kString, "--why TEXT", "Reason to store with the task"}.may_be_empty(),
            Parameter{"retry", kFlag, "--no-retry",
                      "Without a retry, the task is marked dead at once"}
                .defaults_to(true),
            Parameter{"retry_after", kString, "--retry-after TIME",
                      "Delay before the retry: a duration or a Retry-After header"}
                .may_be_empty(),
            Parameter{"output", kString, "--output TEXT",
                      "The work's output; its last 4 KiB are stored"}
                .may_be_empty(),
            {"throttled", kFlag, "--throttled",
             "Rate limited: use no attempt, and let the group wait"},
            final},
       .example = R"({"task_id":"fetch","why":"timeout"})",
       .cli_example = "fetch --why timeout --token 7",
       .build = build_task_fail,
       .call = write_existing_task},
      {.name = "task_wait",
       .command = "task wait",
       .summary = "Wait until tasks have ended, and get their results",
       .parameters = {Parameter{"task_id", kNames, "TASK", "One or more task ids"}.required(),
                      Parameter{"wait", kDuration, "--wait TIME", "How long to wait"}.defaults_to(
                          "24h"),
                      {"tree", kFlag, "--tree", "Also wait for all their descendants"}},
       .example = R"({"task_id":["upload"],"wait":"10m"})",
       .cli_example = "upload --wait 10m",
       .cli_help =
           "Prints one task's result, or for several tasks a line with each id and result.\n"
           "Exit codes: 1 a task is dead, cancelled or blocked, 6 some are still open.",
       .build = build_task_wait,
       .event = "tasks",
       .waits = true,
       .await_reply = task_wait_reply},
      {.name = "task_list",
       .command = "task ls",
       .summary = "List open and dead tasks",
       .parameters = with_task_filters(
           {{"all", kFlag, "--all", "Include done and cancelled tasks"},
            {"stage", kNames, "--stage STAGE,...",
             "Only these: waits, ready, held, later, dead, done, cancelled; open, active, ended; "
             "paused, throttled, over_budget"},
            Parameter{"bodies", kFlag, "--no-bodies",
                      "Without bodies, the JSON has no `body`, `result` or `output`"}
                .defaults_to(true)}),
       .cli_example = "--stage dead --title upload --order newest --limit 20",
       .build = build_task_list,
       .call = call_task_list,
       .touches = touches::tasks,
       .size_limit = "limit",
       .paged_by_offset = true},
      {.name = "task_show",
       .command = "task show",
       .summary = "Show a task and its attempts",
       .parameters = {id},
       .example = R"({"task_id":"fetch"})",
       .cli_example = "fetch",
       .build = check_task_argument,
       .call = call_task_show,
       .touches = touches::tasks},
      {.name = "task_retry",
       .command = "task retry",
       .summary = "Put a dead task back in the queue, or end a backoff",
       .effect = Effect::kWrite,
       .parameters =
           or_filters({id.required_on_cli(false),
                       Parameter{"all", kFlag, "--all", "Retry all dead tasks"}.cli_only()},
                      retry_filters()),
       .example = R"({"task_id":"upload"})",
       .cli_example = "upload",
       .cli_help =
           "With --all or filters instead of TASK, retries only dead tasks, and prints their ids.",
       .build = build_task_retry,
       .call = write_existing_task},
      {.name = "task_retry_all",
       .summary = "Put all dead tasks that match the filters back in the queue",
       .effect = Effect::kWrite,
       .parameters = retry_filters(),
       .example = R"({"title":"upload"})",
       .build = build_task_list,
       .call = call_task_retry_all,
       .touches = touches::tasks,
       .only_commits = true},
      {.name = "task_change",
       .command = "task change",
       .summary = "Change the priority or start time of a waiting task",
       .effect = Effect::kWrite,
       .parameters = {id,
                      {"priority", kInteger, "--priority N", "Higher runs first; -1000 to 1000"},
                      {"not_before", kString, "--not-before TIME",
                       "Earliest start: a delay, a timestamp or now"}},
       .example = R"({"task_id":"fetch","priority":5})",
       .cli_example = "fetch --priority 5",
       .build = build_task_change,
       .call = write_existing_task},
      {.name = "task_pause",
       .command = "task pause",
       .summary = "Start no more tasks of a group until it is resumed",
       .effect = Effect::kWrite,
       .parameters = {group, {"duration", kDuration, "--for TIME", "Resume it after this time"}},
       .example = R"({"group":"mail"})",
       .cli_example = "mail --for 30s",
       .build = build_task_pause},
      {.name = "task_resume",
       .command = "task resume",
       .summary = "Resume a paused group",
       .effect = Effect::kWrite,
       .parameters = {group},
       .example = R"({"group":"mail"})",
       .cli_example = "mail",
       .build = [](Request& request) { return set_group_write(request, kResumeReport); }},
      {.name = "task_limit",
       .command = "task limit",
       .summary = "Set a group's limits, in place of those that its tasks state",
       .effect = Effect::kWrite,
       .parameters = {group,
                      {"rate", kNames, "--rate N/TIME,...", "Most starts per time, such as 60/m"},
                      {"concurrency", kPositive, "--concurrency N",
                       "Tasks of the group that run at once"},
                      {"clear", kFlag, "--clear", "Remove the limits that were set before"}},
       .example = R"({"group":"mail","rate":"60/m"})",
       .cli_example = "mail --rate 60/m --concurrency 4",
       .build = build_task_limit},
      {.name = "task_workers",
       .command = "task workers",
       .summary = "List the workers, with what each can do, holds and waits for",
       .parameters = {{"limit", kPositive, "--limit N", "Only the first N workers"}},
       .cli_example = "--limit 20",
       .call = call_task_workers,
       .touches = touches::summary,
       .size_limit = "limit"},
      {.name = "task_groups",
       .command = "task groups",
       .summary = "List the groups that have open tasks, limits or a pause",
       .parameters = {{"limit", kPositive, "--limit N", "Only the first N groups"}},
       .cli_example = "--limit 20",
       .call = call_task_groups,
       .touches = touches::tasks,
       .size_limit = "limit"},
      {.name = "task_cancel",
       .command = "task cancel",
       .summary = "Cancel a task and all its descendants",
       .effect = Effect::kWrite,
       .parameters = or_filters({id.required_on_cli(false), dependents}, cancel_filters()),
       .example = R"({"task_id":"fetch"})",
       .cli_example = "fetch",
       .cli_help = "With --all or filters instead of TASK, prints the ids of the cancelled tasks.",
       .build = build_task_cancel,
       .call = write_existing_task},
      {.name = "task_cancel_all",
       .summary = "Cancel all open and dead tasks that match the filters",
       .effect = Effect::kWrite,
       .parameters = cancel_all,
       .example = R"({"title":"fetch"})",
       .build = build_task_cancel_all,
       .call = call_task_cancel_all,
       .touches = touches::tasks,
       .only_commits = true},
  };
}

}  // namespace waggle::cli
