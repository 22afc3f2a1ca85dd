#pragma once

// Reports the end of a round to its caller or its schedule, without what the caller may not read.

#include <string>

#include "coordinator/rounds/recent_reports.h"
#include "coordinator/schedules/schedule_runner.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class RoundReporter {
 public:
  RoundReporter(StepContext& step, SwarmMap& swarms, ScheduleRunner& schedules)
      : step_(step), swarms_(swarms), schedules_(schedules), reports_(step, swarms) {}

  [[nodiscard]] RecentReports& recent() { return reports_; }
  [[nodiscard]] RightsPtr caller_rights(const Swarm& swarm, const Round& round) const;
  void redact_reports(Round& round);
  void report(Round& round, RoundOutcome outcome, Code code, std::string text);
  void report_too_few_offers(Round& round);

 private:
  StepContext& step_;
  SwarmMap& swarms_;
  ScheduleRunner& schedules_;
  RecentReports reports_;
};

}  // namespace waggle::coord
