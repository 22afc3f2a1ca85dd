#pragma once

// Decides when each configured schedule starts its next sync round, and remembers the last result.
// Runs of one schedule never overlap: a start time that passes during a run is skipped.

#include <cstddef>
#include <optional>
#include <vector>

#include "base/time.h"
#include "protocol/message.h"

namespace waggle {

// Validates the schedule and appends it. Fails with kRejected.
[[nodiscard]] Status add_schedule(Schedule schedule, std::vector<Schedule>& schedules);

class Scheduler {
 public:
  explicit Scheduler(const std::vector<Schedule>& schedules);

  // Marks the schedules that are due as running and returns their indexes. The first runs are due
  // one interval after the first call, which gives agents time to connect.
  [[nodiscard]] std::vector<std::size_t> start_due(Instant now);
  void finish(std::size_t index, const SyncReport& report, Instant now, std::int64_t wall_millis);

  [[nodiscard]] Instant next_wake() const;
  [[nodiscard]] std::vector<ScheduleInfo> status(Instant now, std::int64_t wall_millis) const;

 private:
  struct Timer {
    ScheduleInfo info;
    std::optional<Instant> due = {};

    // The first start time after `now`.
    [[nodiscard]] Instant next_after(Instant now) const;
  };
  std::vector<Timer> timers_;
};

}  // namespace waggle
