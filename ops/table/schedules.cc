// Operations on schedules.

#include <utility>

#include "coordinator/schedules/schedule_document.h"
#include "ops/builders.h"
#include "ops/executor/client_executor.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/table/documents.h"
#include "ops/table/rows.h"
#include "protocol/messages/queries.h"

namespace waggle::cli {
namespace {

Json schedule_json(const ScheduleInfo& info) {
  const bool cron = !info.schedule.cron.empty();
  return Json::object(
      {{"name", info.schedule.name},
       {"swarm", info.schedule.swarm.value()},
       {"keys", names_json(info.schedule.keys)},
       {"every_ms", info.schedule.every_millis},
       {"cron", cron ? Json(info.schedule.cron) : Json()},
       {"time_zone", cron ? Json(info.schedule.time_zone) : Json()},
       {"time_zone_version",
        info.time_zone_version.empty() ? Json() : Json(info.time_zone_version)},
       {"task_title", info.adds_tasks() ? Json(info.task_title) : Json()},
       {"overlap", info.schedule.overlap},
       {"priority", to_text(info.schedule.priority)},
       {"min_offers", std::uint64_t{info.schedule.min_offers}},
       {"source", info.added ? "added" : "configuration"},
       {"paused", info.paused},
       {"stalled", info.stalled},
       {"running", info.running},
       {"runs", info.runs},
       {"last_run", info.runs > 0 ? Json(wall_text(info.last_wall_millis)) : Json()},
       {"last_outcome", info.last_outcome.empty() ? Json() : Json(info.last_outcome)},
       {"text", info.last_text},
       {"next_run", info.next_wall_millis != 0 ? Json(wall_text(info.next_wall_millis)) : Json()}});
}

Result<Reply> call_schedules(ClientExecutor& executor, const Request&) {
  const auto result = executor.query(SchedulesQuery{});
  if (!result) return std::unexpected(result.error());
  Json schedules = Json::Array{};
  for (const ScheduleInfo& info : result->schedules) schedules.push(schedule_json(info));
  Reply reply{Json::object({{"schedules", std::move(schedules)}})};
  if (!result->text.empty()) reply.body.set("text", result->text);
  return reply;
}

Status set_schedule_write(Request& request, Op op) {
  const std::string name = request.arguments.text("name");
  set_document_write(request, schedule_key(name), std::move(op));
  return name.empty() ? wrong(R"("name": expected the name of a schedule)")
                      : check_key(schedule_key(name).value());
}

Status set_schedule_state(Request& request, const char* state, const Json& schedule = {}) {
  return set_schedule_write(request, PutOp{ContentType::kJson, schedule_report(state, schedule)});
}

Status build_schedule_add(Request& request) {
  const Arguments& arguments = request.arguments;
  if (arguments.has("keys") == arguments.has("task"))
    return wrong(fmt::format(R"(expected either "keys" to synchronize or a "task" to add{})",
                             arguments.has("task") ? ", but not both" : ""));
  Json::Object document;
  for (const char* name : {"keys", "cron", "time_zone", "overlap", "priority", "min_offers"})
    if (const Json* value = arguments.find(name)) document[name] = *value;
  if (arguments.has("every")) document["every"] = arguments.millis("every");
  if (const Json* task = arguments.find("task")) {
    if (task->text() != nullptr && task->text()->starts_with('{'))
      return wrong(R"("task": expected a title, or a task document in valid JSON)");
    Result<Json> whole = with_task_durations(
        task->object() != nullptr ? *task : Json::object({{"title", arguments.text("task")}}));
    if (!whole) return to_status(whole);
    document["task"] = *std::move(whole);
  }
  // The swarm is the caller's, and needs no check.
  Result<Schedule> valid =
      read_schedule_document(arguments.text("name"), SwarmId("default"), document);
  if (valid) valid = check_schedule(*valid);
  return valid ? set_schedule_state(request, "added", Json(std::move(document))) : to_status(valid);
}

}  // namespace

std::vector<Operation> schedule_rows() {
  using enum ParameterType;
  const Parameter name = Parameter{"name", kString, "NAME", "Name of the schedule"}.required();
  const auto row = [&](std::string_view op, std::string_view command, std::string_view summary,
                       Status (*build)(Request&)) {
    return Operation{.name = op,
                     .command = command,
                     .summary = summary,
                     .effect = Effect::kWrite,
                     .parameters = {name},
                     .example = R"({"name":"nightly"})",
                     .cli_example = "nightly",
                     .build = build};
  };
  return {
      {.name = "schedule_add",
       .command = "schedule add",
       .summary = "Run a sync round or add a task periodically",
       .effect = Effect::kWrite,
       .parameters =
           {name,
            {"keys", kKeys, "KEY", "Keys or globs to synchronize"},
            {"every", kDuration, "--every TIME", "Interval between two due times"},
            {"cron", kString, "--cron EXPRESSION", "Due times, such as '30 9 * * mon-fri'"},
            {"time_zone", kString, "--time-zone ZONE", "Time zone of the cron expression [UTC]"},
            Parameter{"task", kJson, "--task TEXT",
                      "Add this task instead: a title, or a JSON task document"}
                .free_text(),
            {"overlap", kFlag, "--overlap", "Add the task even while an earlier one is open"},
            Parameter{"priority", kString, "--priority",
                      "Queue order and duration of each round: normal 5s, high 10s, critical 30s"}
                .one_of({"normal", "high", "critical"}),
            {"min_offers", kNatural, "--min-offers N",
             "Commit a round only if N members have offered"}},
       .example = R"({"name":"alarms","keys":["alarm"],"every":"5m"})",
       .cli_example = "alarms alarm 'sensors/*' --every 5m",
       .cli_help = "Adding a name again changes its schedule, which keeps its progress and pause.",
       .build = build_schedule_add},
      {.name = "schedule_list",
       .command = "schedule ls",
       .summary = "List scheduled rounds and tasks with their last result and next run",
       .cli_help =
           "The list has the schedules of all swarms, also those in the configuration file.",
       .call = call_schedules,
       .touches = touches::summary,
       .paged_by_offset = true},
      row("schedule_remove", "schedule rm", "Remove a schedule, cancelling waiting tasks",
          [](Request& request) { return set_schedule_write(request, DeleteOp{}); }),
      row("schedule_pause", "schedule pause", "Skip a schedule's due times until it is resumed",
          [](Request& request) { return set_schedule_state(request, "paused"); }),
      row("schedule_resume", "schedule resume", "Resume a paused schedule",
          [](Request& request) { return set_schedule_state(request, "resumed"); }),
      row("schedule_run", "schedule run", "Run a schedule once now, besides its due times",
          [](Request& request) { return set_schedule_state(request, "run"); }),
  };
}

}  // namespace waggle::cli
