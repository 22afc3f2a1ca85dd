#include <chrono>
#include <string>
#include <utility>

#include <waggle/agent.h>
#include <waggle/schedules.h>

#include "bindings/cpp/conversion/convert.h"
#include "coordinator/schedules/schedule_document.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kScheduleTimeout{10};

Expected<void> write_schedule(SwarmAgent& agent, std::string_view name, const std::string& report) {
  return without_value(
      agent.commit(WriteGroup().put_json(schedule_key(name).value(), report), kScheduleTimeout));
}

Expected<std::string> commit_with_remark(SwarmAgent& agent, const WriteGroup& write) {
  return agent.commit(write, kScheduleTimeout).transform([](const WriteResult& result) {
    return result.text;
  });
}

}  // namespace

Result<Schedule> schedule_of(const SyncSchedule& one) {
  if (one.task && !one.task->id.empty())
    return failed(Code::kRejected, "a recurring task gets its id from its schedule; omit `id`");
  const Result<std::string> task = one.task ? document_of(*one.task) : std::string();
  if (!task) return std::unexpected(task.error());
  const RoundOptions round{.priority = static_cast<Priority>(one.priority),
                           .min_offers = one.min_offers};
  return Schedule{round,
                  one.name,
                  SwarmId(one.swarm),
                  to_keys(one.keys),
                  bounded(one.every).count(),
                  one.cron,
                  one.time_zone,
                  *task,
                  one.overlap};
}

Expected<std::string> ScheduleBoard::add(const SyncSchedule& schedule) {
  if (!schedule.swarm.empty())
    return failure(StatusCode::kRejected,
                   "the schedule belongs to the agent's swarm; omit `swarm`");
  SyncSchedule placed = schedule;
  placed.swarm = "default";  // only for the check
  Result<Schedule> valid = schedule_of(placed);
  if (valid) valid = check_schedule(*valid);
  if (!valid) return failure_of(valid);
  const std::string report = schedule_report("added", schedule_document(*valid));
  return commit_with_remark(agent_,
                            WriteGroup().put_json(schedule_key(schedule.name).value(), report));
}

Expected<std::string> ScheduleBoard::remove(std::string_view name) {
  return commit_with_remark(agent_, WriteGroup().erase(schedule_key(name).value()));
}

Expected<void> ScheduleBoard::pause(std::string_view name) {
  return write_schedule(agent_, name, schedule_report("paused"));
}

Expected<void> ScheduleBoard::resume(std::string_view name) {
  return write_schedule(agent_, name, schedule_report("resumed"));
}

Expected<void> ScheduleBoard::run(std::string_view name) {
  return write_schedule(agent_, name, schedule_report("run"));
}

}  // namespace waggle
