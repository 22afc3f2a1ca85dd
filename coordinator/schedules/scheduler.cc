#include "coordinator/schedules/scheduler.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "base/text.h"
#include "features/presence/time_zone.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"

namespace waggle {
namespace {

constexpr std::int64_t kShortestIntervalMillis = 10;
// A faster schedule does not sync the store for every run, unless the outcome changes.
constexpr std::int64_t kStoreIntervalMillis = 1'000;
constexpr std::int64_t kShortestSleepMillis = 1'000;
constexpr std::int64_t kHarmlessSetbackMillis = 60'000;
constexpr std::size_t kStoredTextBytes = 512;
constexpr Millis kRefusedTaskDelay{1'000};
// Leaves room in a task's id for "-20300131T090000.000Z".
constexpr std::size_t kTaskScheduleNameBytes = limits::kIdBytes - 21;

// Explains a run by its first problem or remark.
std::string first_problem(const SyncReport& report) {
  if (!report.text.empty()) return report.text;
  if (!report.missing.empty() && exit_code(report.outcome) != 0)
    return fmt::format("{} of {} members did not answer, including {}", report.missing.size(),
                       report.expected, report.missing.front().value());
  for (const KeyReport& key : report.keys) {
    if (!key.unused_offers.empty())
      return fmt::format("{}: {}", key.key.value(), key.unused_offers.front().text);
    if (exit_code(key.outcome) != 0)
      return fmt::format("{}: {}", key.key.value(),
                         key.text.empty() ? to_text(key.outcome) : key.text);
  }
  for (const KeyReport& key : report.keys)
    if (!key.text.empty()) return fmt::format("{}: {}", key.key.value(), key.text);
  return {};
}

std::string rhythm_of(const ScheduleInfo& info) {
  const Schedule& schedule = info.schedule;
  return fmt::format("{} {} {} {}", schedule.every_millis, schedule.cron, schedule.time_zone,
                     info.adds_tasks() ? "task" : "round");
}

std::string scheduled_task_id(const std::string& name, std::int64_t wall_millis) {
  const presence::CivilTime at = presence::to_civil_time(wall_millis);
  return fmt::format("{}-{:04}{:02}{:02}T{:02}{:02}{:02}.{:03}Z", name, at.year, at.month, at.day,
                     at.hour, at.minute, at.millis / 1'000, at.millis % 1'000);
}

Status check_rhythm(const Schedule& schedule) {
  if (schedule.cron.empty() == (schedule.every_millis == 0))
    return failed(Code::kRejected, "`every` or `cron` is required, but not both");
  if (!schedule.cron.empty()) return to_status(Cron::parse(schedule.cron, schedule.time_zone));
  if (schedule.time_zone != "UTC") return failed(Code::kRejected, "`time_zone` needs `cron`");
  if (schedule.every_millis >= kShortestIntervalMillis) return {};
  return failed(Code::kRejected,
                fmt::format("`every` needs a duration of at least {}ms", kShortestIntervalMillis));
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
  return check_length("task", schedule.task, limits::kTaskBytes);
}

}  // namespace

Status add_schedule(Schedule schedule, std::vector<Schedule>& schedules) {
  const auto invalid = [&](std::string_view problem) {
    return failed(Code::kRejected, fmt::format("schedule '{}': {}", schedule.name, problem));
  };
  if (schedule.name.empty() || schedule.name.size() > limits::kIdBytes || !is_utf8(schedule.name))
    return failed(Code::kRejected,
                  fmt::format("a schedule needs a `name` of 1 to {} bytes", limits::kIdBytes));
  if (std::ranges::count(schedules, schedule.name, &Schedule::name) > 0)
    return invalid("another schedule has the same name");
  if (schedules.size() == limits::kSchedules)
    return invalid(fmt::format("at most {} schedules are allowed", limits::kSchedules));
  if (const Status valid = check_swarm_id(schedule.swarm.value()); !valid)
    return invalid(valid.error().text);
  if (schedule.keys.empty() || schedule.keys.size() > limits::kScheduleKeys)
    return invalid(fmt::format("`keys` needs 1 to {} keys or globs", limits::kScheduleKeys));
  for (const Key& key : schedule.keys)
    if (const Status valid = check_key(key.value()); !valid) return invalid(valid.error().text);
  for (const Status& valid : {check_rhythm(schedule), check_scheduled_task(schedule)})
    if (!valid) return invalid(valid.error().text);
  if (schedule.min_offers > limits::kSessions)
    return invalid(fmt::format("`min_offers` can be at most {}", limits::kSessions));
  if (!schedule.task.empty()) schedule.keys.clear();
  schedules.push_back(std::move(schedule));
  return {};
}

Scheduler::Scheduler(const std::vector<Schedule>& schedules,
                     const std::vector<StoredSchedule>& stored) {
  for (const Schedule& schedule : schedules) {
    Timer& timer = timers_.emplace_back(Timer{{schedule}});
    if (!schedule.cron.empty()) {
      timer.cron = Cron::parse(schedule.cron, schedule.time_zone).value();
      timer.info.time_zone_version = presence::time_zone_version(schedule.time_zone);
    }
    if (const std::string task = std::exchange(timer.info.schedule.task, {}); !task.empty())
      timer.info.task_title = read_task(schedule.name, task).value().title;
    const auto found = std::ranges::find(stored, schedule.name, &StoredSchedule::name);
    if (found == stored.end() || found->swarm != schedule.swarm) continue;
    timer.rhythm_changed = found->rhythm != rhythm_of(timer.info);
    timer.period_start = found->period_start_wall_millis;
    if (!timer.rhythm_changed) timer.served_local = found->served_local_millis;
    timer.info.runs = found->runs;
    timer.info.last_wall_millis = found->last_wall_millis;
    timer.info.last_outcome = found->last_outcome;
    timer.info.last_text = found->last_text;
  }
}

std::int64_t Scheduler::Timer::wall_time_after(std::int64_t wall_millis) const {
  const std::int64_t every = info.schedule.every_millis;
  return cron ? cron->next_after(wall_millis, served_local)
              : wall_millis + every - (wall_millis - *period_start) % every;
}

void Scheduler::Timer::mark_served(std::int64_t due_wall_millis) {
  period_start = due_wall_millis;
  served_local =
      std::max<std::int64_t>(presence::to_local_time(info.schedule.time_zone, due_wall_millis), 0);
}

// Looks back twice as far each time, so that the work does not grow with the length of an outage.
void Scheduler::Timer::fill_backlog(std::int64_t wall_millis) {
  const std::size_t most = info.schedule.overlap ? limits::kScheduleBacklog : 1;
  const std::int64_t earliest = upcoming - 1;
  std::vector<std::int64_t> found;
  for (std::int64_t from = wall_millis; from > earliest && found.size() < most;) {
    from = std::max(from - (wall_millis - from) - kShortestIntervalMillis, earliest);
    found.clear();
    for (upcoming = wall_time_after(from); upcoming <= wall_millis;
         upcoming = wall_time_after(upcoming))
      found.push_back(upcoming);
  }
  backlog.insert(backlog.end(), found.begin(), found.end());
  while (backlog.size() > most) backlog.pop_front();
}

void Scheduler::Timer::follow_wall_clock(Instant now, std::int64_t wall_millis) {
  if (!due) {
    // A new rhythm has missed nothing.
    if (!period_start || (rhythm_changed && *period_start < wall_millis))
      period_start = wall_millis;
    upcoming = wall_time_after(*period_start);
  }
  if (backlog.empty()) due = now + Millis{std::max<std::int64_t>(upcoming - wall_millis, 0)};
  if (upcoming <= wall_millis) fill_backlog(wall_millis);
}

void Scheduler::Timer::begin(Instant now, std::int64_t wall_millis) {
  const std::int64_t every = info.schedule.every_millis;
  // The period can start in the future if the clock was set back.
  const std::int64_t elapsed =
      std::max<std::int64_t>(wall_millis - period_start.value_or(wall_millis), 0);
  // Of the start times that were missed, only the last one counts.
  due = now + Millis{elapsed < every ? every - elapsed : -(elapsed % every)};
}

Instant Scheduler::Timer::next_after(Instant now) const {
  const Instant last = due.value_or(now);
  if (last > now) return last;
  const std::int64_t every = info.schedule.every_millis;
  return last + Millis{((now - last).count / every + 1) * every};
}

Instant Scheduler::Timer::next_start() const {
  return due && !info.running ? *due : Instant::never();
}

std::vector<std::size_t> Scheduler::start_due(Instant now, std::int64_t wall_millis) {
  // The monotonic clock stands still while the machine sleeps. That time counts, as downtime does.
  const std::int64_t offset = wall_millis - now.millis;
  const std::int64_t slept = offset - std::exchange(wall_offset_millis_, offset).value_or(offset);
  std::vector<std::size_t> started;
  for (std::size_t index = 0; index < timers_.size(); ++index) {
    Timer& timer = timers_[index];
    if (timer.on_wall_clock())
      timer.follow_wall_clock(now, wall_millis);
    else if (!timer.due)
      timer.begin(now, wall_millis);
    else if (slept >= kShortestSleepMillis)
      timer.due = *timer.due + Millis{-slept};
    if (timer.info.adds_tasks() || now < timer.next_start()) continue;
    timer.info.running = true;
    started.push_back(index);
  }
  return started;
}

void Scheduler::finish(std::size_t index, const SyncReport& report, Instant now,
                       std::int64_t wall_millis) {
  Timer& timer = timers_[index];
  const std::string_view outcome =
      report.code == Code::kCommitted ? to_text(report.outcome) : to_text(report.code);
  changed_ = changed_ || timer.cron || outcome != timer.info.last_outcome ||
             timer.info.schedule.every_millis >= kStoreIntervalMillis ||
             now - stored_at_ >= Millis{kStoreIntervalMillis};
  if (timer.cron) {
    timer.fill_backlog(wall_millis);
    timer.mark_served(std::exchange(timer.backlog, {}).back());
    timer.follow_wall_clock(now, wall_millis);
  } else {
    timer.due = timer.next_after(now);
  }
  timer.info.running = false;
  ++timer.info.runs;
  timer.info.last_wall_millis = wall_millis;
  timer.info.last_outcome = outcome;
  timer.info.last_text = first_problem(report);
}

std::vector<Scheduler::DueTask> Scheduler::due_tasks(Instant now, std::int64_t wall_millis) {
  std::vector<DueTask> tasks;
  for (std::size_t index = 0; index < timers_.size(); ++index) {
    Timer& timer = timers_[index];
    if (!timer.info.adds_tasks()) continue;
    timer.follow_wall_clock(now, wall_millis);
    if (now < timer.next_start()) continue;
    tasks.push_back({index, scheduled_task_id(timer.info.schedule.name, timer.backlog.front()),
                     timer.backlog.front() != timer.wall_time_after(*timer.period_start)});
  }
  return tasks;
}

void Scheduler::finish_task(std::size_t index, std::string_view outcome, std::string text,
                            Instant now, std::int64_t wall_millis) {
  Timer& timer = timers_[index];
  const bool refused = outcome == kTaskRefused;
  const bool retried = timer.info.last_outcome == kTaskRefused;
  changed_ = changed_ || !refused || !retried;
  if (!retried) ++timer.info.runs;
  timer.info.last_wall_millis = wall_millis;
  timer.info.last_outcome = outcome;
  timer.info.last_text = std::move(text);
  timer.due = refused ? now + kRefusedTaskDelay : now;
  if (refused) return;
  timer.mark_served(timer.backlog.front());
  timer.backlog.pop_front();
}

void Scheduler::forget_texts() {
  for (Timer& timer : timers_) {
    changed_ = true;
    timer.info.last_text.clear();
  }
}

std::optional<std::vector<StoredSchedule>> Scheduler::take_changes(Instant now,
                                                                   std::int64_t wall_millis) {
  if (!std::exchange(changed_, false)) return std::nullopt;
  stored_at_ = now;
  std::vector<StoredSchedule> stored;
  stored.reserve(timers_.size());
  for (const Timer& timer : timers_) {
    const ScheduleInfo& info = timer.info;
    const std::int64_t due_wall_millis = wall_millis + (timer.due.value_or(now) - now).count;
    stored.push_back(
        {info.schedule.name, info.schedule.swarm,
         timer.on_wall_clock() ? *timer.period_start : due_wall_millis - info.schedule.every_millis,
         info.runs, info.last_wall_millis, info.last_outcome,
         to_utf8(beginning_of(info.last_text, kStoredTextBytes)), rhythm_of(info),
         timer.served_local});
  }
  return stored;
}

Instant Scheduler::next_wake() const {
  Instant next = Instant::never();
  for (const Timer& timer : timers_) next = std::min(next, timer.next_start());
  return next;
}

std::vector<ScheduleInfo> Scheduler::status(Instant now, std::int64_t wall_millis) const {
  std::vector<ScheduleInfo> all;
  for (Timer timer : timers_) {
    if (timer.on_wall_clock()) timer.follow_wall_clock(now, wall_millis);
    if (!timer.due) timer.begin(now, wall_millis);
    if (timer.on_wall_clock() && *timer.period_start - wall_millis > kHarmlessSetbackMillis) {
      timer.info.last_outcome = kScheduleSuspended;
      timer.info.last_text = "the clock was set back; to run earlier, rename the schedule";
    }
    Instant next = std::max(timer.next_start(), now);
    if (timer.info.running)
      next = timer.cron ? now + Millis{timer.upcoming - wall_millis} : timer.next_after(now);
    all.emplace_back(std::move(timer.info)).next_wall_millis = wall_millis + (next - now).count;
  }
  return all;
}

}  // namespace waggle
