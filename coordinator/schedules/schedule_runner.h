#pragma once

// Connects the Scheduler with the swarms: reads their records of schedules, adds the tasks that are
// due, plans the rounds that are due, and stores each schedule's progress.

#include <cstddef>
#include <utility>
#include <vector>

#include "coordinator/rounds/round.h"
#include "coordinator/schedules/scheduler.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class ScheduleRunner {
 public:
  ScheduleRunner(StepContext& step, SwarmMap& swarms)
      : step_(step),
        swarms_(swarms),
        scheduler_(step.options().schedules, step.store().schedules) {}

  [[nodiscard]] Instant next_wake() const {
    return scheduler_.has_added_changes() && step_.writable() ? step_.now()
                                                              : scheduler_.next_wake();
  }
  void finish_round(std::size_t schedule, const SyncReport& report) {
    scheduler_.finish(schedule, report, step_.now(), step_.wall_millis());
  }
  void read_changed_schedules();
  // These two run once per group, before its commits are published.
  void add_scheduled_tasks();
  void store_added_schedules();
  // Each comes with the result of checking its keys, and must be reported to finish_round().
  [[nodiscard]] std::vector<std::pair<Round, Status>> take_due_rounds();
  // Drops the texts of their outcomes after a purge, since those can quote a value.
  void store_configured_schedules(bool purged);
  [[nodiscard]] std::vector<ScheduleInfo> status() const;

 private:
  StepContext& step_;
  SwarmMap& swarms_;
  Scheduler scheduler_;
};

}  // namespace waggle::coord
