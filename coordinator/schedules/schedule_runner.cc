#include "coordinator/schedules/schedule_runner.h"

#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "coordinator/rounds/round_request.h"
#include "features/tasks/task.h"

namespace waggle::coord {
namespace {

// A schedule that skips for a task this old is reported, since the task may never end.
constexpr std::int64_t kStalledTaskMillis = 3'600'000;

// Returns the outcome and its explanation.
std::pair<std::string_view, std::string> add_due_task(const StepContext& step, SwarmMap& swarms,
                                                      const Schedule& schedule,
                                                      const std::string& id) {
  // The schedule's progress could not be stored.
  if (!step.writable()) return {kTaskRefused, step.read_only_reason()};
  Swarm* swarm = swarms.find_or_create(schedule.swarm, *Rights::all());
  if (swarm == nullptr)
    return {kTaskRefused, swarms.creation_error(schedule.swarm, *Rights::all()).text};
  swarms.mark_used(schedule.swarm);
  return swarm->schedules.add_task(schedule, id);
}

}  // namespace

void ScheduleRunner::read_changed_schedules() {
  static const ScheduleRecords kNone;
  for (const SwarmId& id : std::exchange(step_.changed_schedules(), {})) {
    const Swarm* swarm = swarms_.peek(id);
    scheduler_.apply(id, swarm != nullptr ? swarm->schedules.records() : kNone, step_.now(),
                     step_.wall_millis());
  }
}

void ScheduleRunner::add_scheduled_tasks() {
  read_changed_schedules();
  for (const Scheduler::DueTask& due : scheduler_.due_tasks(step_.now(), step_.wall_millis())) {
    const Schedule& schedule = scheduler_.at(due.index);
    auto [outcome, text] = add_due_task(step_, swarms_, schedule, due.id);
    if (schedule.overlap && due.follows_gap && outcome != kTaskRefused)
      step_.deliver(Alarm{
          fmt::format("schedule '{}' fell too far behind, and dropped due times before task '{}'",
                      schedule.name, due.id)});
    scheduler_.finish_task(due.index, outcome, std::move(text), step_.now(), step_.wall_millis());
  }
}

void ScheduleRunner::store_added_schedules() {
  if (!step_.writable()) return;
  for (const StoredSchedule& progress :
       scheduler_.take_added_changes(step_.now(), step_.wall_millis()))
    if (Swarm* swarm = swarms_.find(progress.swarm)) swarm->schedules.store_progress(progress);
}

std::vector<std::pair<Round, Status>> ScheduleRunner::take_due_rounds() {
  std::vector<std::pair<Round, Status>> due;
  for (const std::size_t index : scheduler_.start_due(step_.now(), step_.wall_millis())) {
    const Schedule& schedule = scheduler_.at(index);
    SyncRequest request;
    request.request = step_.random().id<RequestId>();
    request.keys = schedule.keys;
    request.set_options(schedule);
    request.priority_given = true;
    Round round = plan_round(step_, schedule.swarm, request);
    round.request.schedule = index;
    due.emplace_back(std::move(round), check_round_keys(step_, request));
  }
  return due;
}

void ScheduleRunner::store_configured_schedules(bool purged) {
  if (purged) scheduler_.forget_texts();
  if (!step_.writable() && !purged) return;
  if (auto schedules = scheduler_.take_changes(step_.now(), step_.wall_millis()))
    step_.store_schedules(*std::move(schedules));
}

std::vector<ScheduleInfo> ScheduleRunner::status() const {
  std::vector<ScheduleInfo> all = scheduler_.status(step_.now(), step_.wall_millis());
  for (ScheduleInfo& info : all) {
    const Swarm* swarm = swarms_.peek(info.schedule.swarm);
    if (swarm == nullptr || info.paused || info.last_outcome != kTaskSkipped) continue;
    const Task* open = swarm->schedules.open_task(info.schedule.name);
    info.stalled =
        open != nullptr && step_.wall_millis() - open->added_wall_millis >= kStalledTaskMillis;
  }
  return all;
}

}  // namespace waggle::coord
