#include "coordinator/schedules/schedule_document.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/text.h"
#include "base/time.h"
#include "coordinator/schedules/cron.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "features/time_zones/time_zone.h"

namespace waggle {
namespace {

// Leaves room in a task's id for "-20300131T090000.000Z".
constexpr std::size_t kTaskScheduleNameBytes = limits::kIdBytes - 21;

Status check_rhythm(const Schedule& schedule) {
  if (schedule.cron.empty() == (schedule.every_millis == 0))
    return failed(Code::kRejected, fmt::format("`every` or `cron` is required{}",
                                               schedule.cron.empty() ? "" : ", but not both"));
  if (!schedule.cron.empty()) return to_status(Cron::parse(schedule.cron, schedule.time_zone));
  if (schedule.time_zone != "UTC") return failed(Code::kRejected, "`time_zone` needs `cron`");
  if (schedule.every_millis >= kShortestScheduleMillis) return {};
  return failed(Code::kRejected,
                fmt::format("`every` needs a duration of at least {}ms", kShortestScheduleMillis));
}

Status check_scheduled_task(const Schedule& schedule) {
  if (schedule.task.empty())
    return schedule.overlap ? failed(Code::kRejected, "`overlap` needs `task`") : Status();
  if (schedule.keys != std::vector{Key("*")} || schedule.min_offers > 0 ||
      schedule.priority != Priority::kNormal)
    return failed(Code::kRejected,
                  "`keys`, `priority` and `min_offers` apply only to rounds; "
                  "a task's options go inside `task`");
  if (schedule.name.size() > kTaskScheduleNameBytes || !check_task_id(schedule.name))
    return failed(Code::kRejected, fmt::format("`name` begins the ids of its tasks, so use at most "
                                               "{} letters, digits, '.', '_', ':' and '-'",
                                               kTaskScheduleNameBytes));
  const Result<Task> task = read_task(schedule.name, schedule.task);
  if (!task) return std::unexpected(task.error());
  if (!task->after.empty() || task->not_before_wall_millis > 0)
    return failed(Code::kRejected, "a recurring task cannot have `after` or `not_before`");
  if (!task->parent.empty()) return failed(Code::kRejected, "a recurring task has no parent");
  return check_length("task", schedule.task, limits::kTaskBytes);
}

}  // namespace

Result<Schedule> check_schedule(Schedule schedule) {
  const auto invalid = [&](std::string_view problem) {
    return failed(Code::kRejected,
                  fmt::format("schedule '{}': {}", printable(schedule.name), problem));
  };
  if (schedule.name.empty() || schedule.name.size() > limits::kIdBytes || !is_utf8(schedule.name))
    return failed(Code::kRejected,
                  fmt::format("a schedule needs a `name` of 1 to {} bytes", limits::kIdBytes));
  if (const Status valid = check_swarm_id(schedule.swarm.value()); !valid)
    return invalid(valid.error().text);
  if (schedule.keys.empty() || schedule.keys.size() > limits::kScheduleKeys)
    return invalid(fmt::format("`keys` needs 1 to {} keys or globs", limits::kScheduleKeys));
  for (const Key& key : schedule.keys)
    if (const Status valid = check_key(key.value()); !valid) return invalid(valid.error().text);
  if (const std::string zone = Cron::take_zone(schedule.cron); !zone.empty()) {
    if (schedule.time_zone != "UTC" && schedule.time_zone != zone)
      return invalid("`cron` and `time_zone` name different zones");
    schedule.time_zone = zone;
  }
  for (const Status& valid : {check_rhythm(schedule), check_scheduled_task(schedule)})
    if (!valid) return invalid(valid.error().text);
  if (schedule.min_offers > limits::kSessions)
    return invalid(fmt::format("`min_offers` can be at most {}", limits::kSessions));
  if (!schedule.task.empty()) schedule.keys.clear();
  return schedule;
}

Status add_schedule(Schedule schedule, std::vector<Schedule>& schedules) {
  Result<Schedule> valid = check_schedule(std::move(schedule));
  if (!valid) return to_status(valid);
  if (Status known = check_time_zone(valid->time_zone); !known) return known;
  if (std::ranges::count(schedules, valid->name, &Schedule::name) > 0)
    return failed(Code::kRejected,
                  fmt::format("schedule '{}': another schedule has the same name", valid->name));
  if (schedules.size() == limits::kSchedules)
    return failed(Code::kRejected, fmt::format("schedule '{}': at most {} schedules are allowed",
                                               valid->name, limits::kSchedules));
  schedules.push_back(*std::move(valid));
  return {};
}

Result<Schedule> read_schedule_document(std::string_view name, const SwarmId& swarm,
                                        const Json::Object& document) {
  const DocumentFields fields("schedule", document);
  Schedule schedule{RoundOptions(), std::string(name), swarm, {Key("*")}};
  std::string priority = "normal";
  std::vector<std::string> keys;
  for (const Status& read :
       {fields.only(
            {"keys", "every", "cron", "time_zone", "task", "overlap", "priority", "min_offers"}),
        fields.read_names("keys", 1, limits::kScheduleKeys, check_key, keys),
        fields.read_whole("every", 0, kLongestWait.count, schedule.every_millis),
        fields.read_text("cron", limits::kKeyBytes, schedule.cron),
        fields.read_text("time_zone", limits::kIdBytes, schedule.time_zone),
        fields.read_flag("overlap", schedule.overlap),
        fields.read_text("priority", limits::kIdBytes, priority),
        fields.read_whole("min_offers", 0, limits::kSessions, schedule.min_offers)})
    if (!read) return std::unexpected(read.error());
  for (const Priority one : {Priority::kHigh, Priority::kCritical})
    if (priority == to_text(one)) schedule.priority = one;
  if (priority != to_text(schedule.priority))
    return failed(Code::kRejected, "schedule: `priority` must be normal, high or critical");
  if (!keys.empty()) schedule.keys = std::vector<Key>(keys.begin(), keys.end());
  if (const Json* task = fields.find("task")) schedule.task = task->canonical();
  return schedule;
}

Json schedule_document(const Schedule& schedule) {
  Json document = schedule.cron.empty()
                      ? Json::object({{"every", schedule.every_millis}})
                      : Json::object({{"cron", schedule.cron}, {"time_zone", schedule.time_zone}});
  if (!schedule.task.empty())
    return document.set("task", parse_json(schedule.task).value()).set("overlap", schedule.overlap);
  Json::Array keys;
  for (const Key& key : schedule.keys) keys.emplace_back(key.value());
  return document.set("keys", std::move(keys))
      .set("priority", to_text(schedule.priority))
      .set("min_offers", std::uint64_t{schedule.min_offers});
}

std::string schedule_report(const char* state, const Json& document) {
  Json report = Json::object({{"state", state}});
  if (!document.is_null()) report.set("schedule", document);
  return report.canonical();
}

Key schedule_key(std::string_view name) {
  return Key(std::string(kScheduleKeys).append(name));
}

}  // namespace waggle
