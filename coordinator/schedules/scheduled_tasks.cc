// Adds the tasks that the scheduler finds due.

#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "coordinator/rounds/round_service.h"
#include "features/tasks/task.h"

namespace waggle::coord {
namespace {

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
  // The ids of one schedule have one length, which tells "a" from "a-b".
  const std::string prefix = schedule.name + '-';
  const auto& active = swarm->tasks.active();
  for (auto at = active.lower_bound(prefix);
       !schedule.overlap && at != active.end() && at->first.starts_with(prefix); ++at)
    if (at->first.size() == id.size() && at->second.state == TaskState::kOpen &&
        at->second.by.value() == kCoordinatorName)
      return {kTaskSkipped, fmt::format("task '{}' is still open", at->first)};
  if (const Capacity& capacity = swarm->ledger.capacity(); capacity.is_short())
    return {kTaskRefused, capacity.full_text()};
  const Outcome outcome = swarm->tasks.add_scheduled(read_task(id, schedule.task).value());
  if (outcome.code == Code::kCommitted) return {kTaskAdded, fmt::format("task '{}'", id)};
  if (outcome.code != Code::kConflict) return {kTaskRefused, outcome.text};
  return {kTaskSkipped, fmt::format("task '{}' already exists", id)};
}

}  // namespace

void RoundService::add_scheduled_tasks() {
  for (const Scheduler::DueTask& due : scheduler_.due_tasks(step_.now(), step_.wall_millis())) {
    const Schedule& schedule = step_.options().schedules[due.index];
    auto [outcome, text] = add_due_task(step_, swarms_, schedule, due.id);
    if (schedule.overlap && due.follows_gap && outcome != kTaskRefused)
      step_.deliver(Alarm{
          fmt::format("schedule '{}' fell too far behind, and dropped due times before task '{}'",
                      schedule.name, due.id)});
    scheduler_.finish_task(due.index, outcome, std::move(text), step_.now(), step_.wall_millis());
  }
}

}  // namespace waggle::coord
