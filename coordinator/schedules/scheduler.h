#pragma once

// Decides when each schedule starts a sync round or adds a task, and remembers the last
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
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "coordinator/schedules/cron.h"
#include "protocol/messages/rounds.h"
#include "protocol/rounds/schedule.h"
#include "protocol/storage/row.h"

namespace waggle {

// What a swarm's record says of one schedule; see ScheduleService.
struct ScheduleRecord {
  std::shared_ptr<const Schedule> schedule = {};  // null for one from the configuration
  bool paused = false;
  Revision request = {};                        // of the last request for a run by hand
  std::optional<StoredSchedule> progress = {};  // as it was stored at the start
};
using ScheduleRecords = std::map<std::string, ScheduleRecord>;  // by name

// A last due time may lie this far in the future before its schedule counts as suspended.
inline constexpr std::int64_t kHarmlessSetbackMillis = 60'000;

[[nodiscard]] std::string requested_task_id(const std::string& name, Revision request);

class Scheduler {
 public:
  // A configured schedule continues from the stored one with the same name and swarm. Beyond
  // limits::kOpenRounds in a swarm, due rounds wait.
  explicit Scheduler(const std::vector<Schedule>& schedules,
                     const std::vector<StoredSchedule>& stored = {});

  // Follows all of the swarm's records. A configured schedule hides an added one of its name.
  void apply(const SwarmId& swarm, const ScheduleRecords& records, Instant now,
             std::int64_t wall_millis);
  // An index is never reused.
  [[nodiscard]] const Schedule& at(std::size_t index) const { return *timers_.at(index).schedule; }

  // Marks the rounds that are due as running and returns their indexes. A new schedule is due
  // one interval after the first call.
  [[nodiscard]] std::vector<std::size_t> start_due(Instant now, std::int64_t wall_millis);
  void finish(std::size_t index, const SyncReport& report, Instant now, std::int64_t wall_millis);

  struct DueTask {
    std::size_t index;
    std::string id;    // the schedule's name, '-' and the due time
    bool follows_gap;  // earlier due times were dropped
  };
  // At most one for each schedule. Store the changes in the same batch as the tasks.
  [[nodiscard]] std::vector<DueTask> due_tasks(Instant now, std::int64_t wall_millis);
  void finish_task(std::size_t index, std::string_view outcome, std::string text, Instant now,
                   std::int64_t wall_millis);

  // Drops the explanations of the last results, which can quote an offer.
  void forget_texts();
  // Returns the state of all configured schedules, if it is to be stored. Call it after
  // start_due().
  [[nodiscard]] std::optional<std::vector<StoredSchedule>> take_changes(Instant now,
                                                                        std::int64_t wall_millis);
  // The same for each added schedule whose state is to be stored.
  [[nodiscard]] std::vector<StoredSchedule> take_added_changes(Instant now,
                                                               std::int64_t wall_millis);
  [[nodiscard]] bool has_added_changes() const { return !added_changed_.empty(); }

  [[nodiscard]] Instant next_wake() const;
  [[nodiscard]] std::vector<ScheduleInfo> status(Instant now, std::int64_t wall_millis) const;

 private:
  struct Timer {
    ScheduleInfo info;
    std::shared_ptr<const Schedule> schedule = {};  // with its task
    std::optional<std::int64_t> period_start = {};  // wall time
    std::optional<Instant> due = {};                // in the schedule's rhythm; set by begin()
    std::optional<Cron> cron = {};
    Status zone = {};             // fails if the system lacks the time zone; `due` then stays empty
    bool rhythm_changed = false;  // since it was stored
    // On the wall clock: the due times that have come and are not served, and the one after them.
    // Invariant: upcoming == wall_time_after(last_due()). Serving a time changes neither side.
    std::deque<std::int64_t> backlog = {};
    std::int64_t upcoming = 0;
    bool dropped = false;           // due times before the backlog's first got no run
    std::int64_t served_local = 0;  // see StoredSchedule
    // Requests for a run by hand: the last one, the one that is running, and the last completed.
    Revision request = {}, serving = {}, served_request = {};
    Instant stored_at = {};

    [[nodiscard]] bool on_wall_clock() const { return cron || info.adds_tasks(); }
    [[nodiscard]] std::int64_t last_due() const;  // served or not; an interval counts from it
    [[nodiscard]] std::int64_t wall_time_after(std::int64_t wall_millis) const;
    [[nodiscard]] bool is_requested() const { return request && request != served_request; }
    // Continues with the first due time after now.
    void skip_missed(Instant now, std::int64_t wall_millis);
    void note_run(std::string_view outcome, std::string text, std::int64_t wall_millis);
    [[nodiscard]] StoredSchedule store(Instant now, std::int64_t wall_millis);
    void mark_served(std::size_t count);  // the first due times of the backlog
    void fill_backlog(std::int64_t wall_millis);
    void follow_wall_clock(Instant now, std::int64_t wall_millis);
    void begin(Instant now, std::int64_t wall_millis);
    // The first start time after `now`.
    [[nodiscard]] Instant next_after(Instant now) const;
    [[nodiscard]] Instant next_start() const;
  };

  [[nodiscard]] static Timer make_timer(const std::shared_ptr<const Schedule>& schedule,
                                        const StoredSchedule* stored);
  // The new settings continue as after a restart, and keep the due times that have come.
  static void change_timer(Timer& timer, const std::shared_ptr<const Schedule>& schedule,
                           Instant now, std::int64_t wall_millis);
  // Updates the due times and sets wake_. While nothing is due or has changed, it costs nothing.
  void follow_clocks(Instant now, std::int64_t wall_millis);
  [[nodiscard]] bool has_room(const Timer& timer) const;
  void note_change(std::size_t index);

  std::map<std::size_t, Timer> timers_;  // by index
  std::size_t next_index_ = 0;
  std::map<SwarmId, std::set<std::size_t>> running_;
  std::optional<Instant> wake_;     // empty after a change
  bool configured_changed_ = true;  // the configuration may differ from the stored schedules
  std::set<std::size_t> added_changed_;
  std::optional<std::int64_t> wall_offset_millis_;  // from the monotonic clock, at the last update
};

}  // namespace waggle
