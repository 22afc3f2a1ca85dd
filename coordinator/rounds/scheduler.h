#pragma once

// Decides when each configured schedule starts its next sync round, and remembers the last result.
// Runs of one schedule never overlap: a start time that passes during a run is skipped.
//
// The rhythm and the result cross a restart by wall time. A run that was missed or interrupted
// happens once, however many start times have passed.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "protocol/messages/rounds.h"
#include "protocol/row.h"
#include "protocol/schedule.h"

namespace waggle {

// Validates the schedule and appends it. Fails with kRejected.
[[nodiscard]] Status add_schedule(Schedule schedule, std::vector<Schedule>& schedules);

class Scheduler {
 public:
  // A schedule continues from the stored one with the same name and swarm.
  explicit Scheduler(const std::vector<Schedule>& schedules,
                     const std::vector<StoredSchedule>& stored = {});

  // Marks the schedules that are due as running and returns their indexes. A new schedule is due
  // one interval after the first call.
  [[nodiscard]] std::vector<std::size_t> start_due(Instant now, std::int64_t wall_millis);
  void finish(std::size_t index, const SyncReport& report, Instant now, std::int64_t wall_millis);
  // Drops the explanations of the last results, which can quote an offer.
  void forget_texts();
  // Returns the state to store, if that is due. Call it after start_due().
  [[nodiscard]] std::optional<std::vector<StoredSchedule>> take_changes(Instant now,
                                                                        std::int64_t wall_millis);

  [[nodiscard]] Instant next_wake() const;
  [[nodiscard]] std::vector<ScheduleInfo> status(Instant now, std::int64_t wall_millis) const;

 private:
  struct Timer {
    ScheduleInfo info;
    std::optional<std::int64_t> recovered_period_start = {};  // wall time
    std::optional<Instant> due = {};  // in the schedule's rhythm; set by begin()

    void begin(Instant now, std::int64_t wall_millis);
    // The first start time after `now`.
    [[nodiscard]] Instant next_after(Instant now) const;
    [[nodiscard]] Instant next_start() const;
  };
  std::vector<Timer> timers_;
  bool changed_ = true;  // the configuration may differ from the stored schedules
  Instant stored_at_;
  std::optional<std::int64_t> wall_offset_millis_;  // from the monotonic clock, at the last call
};

}  // namespace waggle
