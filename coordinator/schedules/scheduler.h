#pragma once

// Decides when each configured schedule starts a sync round or adds a task, and remembers the last
// result. Rounds of one schedule never overlap: a start time that passes during one is skipped.
//
// The rhythm and the result cross a restart by wall time. A run that was missed or interrupted
// happens once, however many start times have passed. Only tasks that may overlap make up for each.
//
// Tasks and cron expressions follow the wall clock. Their last due time is stored and never
// decreases, so none is served twice. Rounds at an interval follow the monotonic clock.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "coordinator/schedules/cron.h"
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

  // Marks the rounds that are due as running and returns their indexes. A new schedule is due
  // one interval after the first call.
  [[nodiscard]] std::vector<std::size_t> start_due(Instant now, std::int64_t wall_millis);
  void finish(std::size_t index, const SyncReport& report, Instant now, std::int64_t wall_millis);

  struct DueTask {
    std::size_t index;
    std::string id;    // the schedule's name, '-' and the due time
    bool follows_gap;  // earlier due times were dropped
  };
  // At most one for each schedule. Store take_changes() in the same batch as the tasks.
  [[nodiscard]] std::vector<DueTask> due_tasks(Instant now, std::int64_t wall_millis);
  void finish_task(std::size_t index, std::string_view outcome, std::string text, Instant now,
                   std::int64_t wall_millis);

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
    std::optional<std::int64_t> period_start = {};  // wall time
    std::optional<Instant> due = {};                // in the schedule's rhythm; set by begin()
    std::optional<Cron> cron = {};
    bool rhythm_changed = false;  // since it was stored
    // On the wall clock: the due times that have come, and the one after them.
    std::deque<std::int64_t> backlog = {};
    std::int64_t upcoming = 0;
    std::int64_t served_local = 0;  // see StoredSchedule

    [[nodiscard]] bool on_wall_clock() const { return cron || info.adds_tasks(); }
    [[nodiscard]] std::int64_t wall_time_after(std::int64_t wall_millis) const;
    void mark_served(std::int64_t due_wall_millis);
    void fill_backlog(std::int64_t wall_millis);
    void follow_wall_clock(Instant now, std::int64_t wall_millis);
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
