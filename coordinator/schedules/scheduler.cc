#include "coordinator/schedules/scheduler.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "base/text.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/tasks/task.h"
#include "features/time_zones/time_zone.h"

namespace waggle {
namespace {

// A faster schedule does not sync the store for every run, unless the outcome changes.
constexpr std::int64_t kStoreIntervalMillis = 1'000;
constexpr std::int64_t kShortestSleepMillis = 1'000;
constexpr std::size_t kStoredTextBytes = 512;
constexpr Millis kRefusedTaskDelay{1'000};
constexpr std::int64_t kClockNoiseMillis = 2;

// Explains a run by its first problem or remark.
std::string first_problem(const SyncReport& report) {
  if (!report.text.empty()) return report.text;
  if (!report.missing.empty() && exit_code(report.outcome) != 0)
    return fmt::format("{} of {} members did not answer, including {}", report.missing.size(),
                       report.expected, report.missing.front().value());
  for (const KeyReport& key : report.keys)
    if (!key.unused_offers.empty())
      return fmt::format("{}: {}", key.key.value(), key.unused_offers.front().text);
  for (const KeyReport& key : report.keys)
    if (exit_code(key.outcome) != 0)
      return fmt::format("{}: {}", key.key.value(),
                         key.text.empty() ? to_text(key.outcome) : key.text);
  for (const KeyReport& key : report.keys)
    if (!key.text.empty()) return fmt::format("{}: {}", key.key.value(), key.text);
  return {};
}

bool is_partly_decided(const SyncReport& report) {
  const bool left_open = report.outcome == RoundOutcome::kNoQuorum ||
                         report.outcome == RoundOutcome::kParked ||
                         report.outcome == RoundOutcome::kMoved;
  return report.code == Code::kCommitted && left_open &&
         std::ranges::any_of(report.keys,
                             [](const KeyReport& key) { return exit_code(key.outcome) == 0; });
}

std::string rhythm_of(const ScheduleInfo& info) {
  const Schedule& schedule = info.schedule;
  return fmt::format("{} {} {} {}", schedule.every_millis, schedule.cron, schedule.time_zone,
                     info.adds_tasks() ? "task" : "round");
}

std::string scheduled_task_id(const std::string& name, std::int64_t wall_millis) {
  const CivilTime at = to_civil_time(wall_millis);
  return fmt::format("{}-{:04}{:02}{:02}T{:02}{:02}{:02}.{:03}Z", name, at.year, at.month, at.day,
                     at.hour, at.minute, at.millis / 1'000, at.millis % 1'000);
}

}  // namespace

// As long as the id of a due time.
std::string requested_task_id(const std::string& name, Revision request) {
  return fmt::format("{}-run{:017}", name, request.value());
}

Scheduler::Scheduler(const std::vector<Schedule>& schedules,
                     const std::vector<StoredSchedule>& stored) {
  for (const Schedule& schedule : schedules) {
    const auto found = std::ranges::find(stored, schedule.name, &StoredSchedule::name);
    timers_[next_index_++] =
        make_timer(std::make_shared<const Schedule>(schedule),
                   found != stored.end() && found->swarm == schedule.swarm ? &*found : nullptr);
  }
}

Scheduler::Timer Scheduler::make_timer(const std::shared_ptr<const Schedule>& schedule,
                                       const StoredSchedule* stored) {
  Timer timer{{*schedule}, schedule};
  if (!schedule->cron.empty()) {
    timer.cron = Cron::parse(schedule->cron, schedule->time_zone).value();
    timer.zone = check_time_zone(schedule->time_zone);
    timer.info.time_zone_version = time_zone_version();
  }
  if (const std::string task = std::exchange(timer.info.schedule.task, {}); !task.empty())
    timer.info.task_title = read_task(schedule->name, task).value().title;
  if (stored == nullptr) return timer;
  timer.rhythm_changed = stored->rhythm != rhythm_of(timer.info);
  timer.period_start = stored->period_start_wall_millis;
  if (!timer.rhythm_changed) timer.served_local = stored->served_local_millis;
  timer.served_request = stored->served_request;
  timer.info.runs = stored->runs;
  timer.info.last_wall_millis = stored->last_wall_millis;
  timer.info.last_outcome = stored->last_outcome;
  timer.info.last_text = stored->last_text;
  timer.info.partly_decided = stored->partly_decided;
  return timer;
}

void Scheduler::change_timer(Timer& timer, const std::shared_ptr<const Schedule>& schedule,
                             Instant now, std::int64_t wall_millis) {
  if (timer.info.paused) timer.skip_missed(now, wall_millis);
  const StoredSchedule stored = timer.store(now, wall_millis);
  const Timer before = std::exchange(timer, make_timer(schedule, &stored));
  timer.info.added = true;
  timer.info.paused = before.info.paused;
  timer.info.running = before.info.running;
  timer.serving = before.serving;
  // A request for a round adds no task.
  if (timer.info.adds_tasks())
    timer.served_request = std::max(stored.served_request, before.request);
  if (!timer.on_wall_clock()) return timer.begin(now, wall_millis);
  timer.backlog = before.backlog;
  timer.dropped = before.dropped;
  timer.follow_wall_clock(now, wall_millis);
}

void Scheduler::apply(const SwarmId& swarm, const ScheduleRecords& records, Instant now,
                      std::int64_t wall_millis) {
  const ScheduleRecord none;
  std::set<std::string_view> known;
  std::erase_if(timers_, [&](const auto& entry) {
    const Schedule& schedule = *entry.second.schedule;
    if (schedule.swarm != swarm) return false;
    const auto record = records.find(schedule.name);
    const bool listed = record != records.end();
    const bool stays = !entry.second.info.added || (listed && record->second.schedule);
    if (stays && listed) known.insert(record->first);
    return !stays;
  });
  for (const auto& [name, record] : records)
    if (record.schedule && !known.contains(name)) {
      Timer& timer = timers_[next_index_++];
      timer = make_timer(record.schedule, record.progress ? &*record.progress : nullptr);
      timer.info.added = true;
      if (!record.progress) note_change(next_index_ - 1);
    }
  wake_.reset();
  follow_clocks(now, wall_millis);
  for (auto& [index, timer] : timers_) {
    if (timer.schedule->swarm != swarm) continue;
    const auto found = records.find(timer.schedule->name);
    const ScheduleRecord& record = found != records.end() ? found->second : none;
    if (timer.info.added && timer.schedule != record.schedule) {
      change_timer(timer, record.schedule, now, wall_millis);
      note_change(index);
    }
    if (std::exchange(timer.info.paused, record.paused) && !record.paused) {
      timer.skip_missed(now, wall_millis);
      note_change(index);
    }
    timer.request = record.request;
    // The request itself has added its task.
    if (!timer.is_requested() || !timer.info.adds_tasks()) continue;
    note_change(index);
    timer.served_request = timer.request;
    timer.note_run(kTaskAdded,
                   fmt::format("task '{}'", requested_task_id(timer.schedule->name, timer.request)),
                   wall_millis);
  }
  wake_.reset();
}

void Scheduler::Timer::skip_missed(Instant now, std::int64_t wall_millis) {
  if (info.running && !serving) return;  // finish() skips them
  if (!on_wall_clock()) {
    due = next_after(now);
    return;
  }
  if (!zone) period_start = std::max(period_start.value_or(0), wall_millis);
  follow_wall_clock(now, wall_millis);
  if (!backlog.empty()) mark_served(backlog.size());
  follow_wall_clock(now, wall_millis);
}

void Scheduler::Timer::note_run(std::string_view outcome, std::string text,
                                std::int64_t wall_millis) {
  if (!info.adds_tasks() || info.last_outcome != kTaskRefused)
    ++info.runs;  // otherwise it is that run's retry
  info.last_wall_millis = wall_millis;
  info.last_outcome = outcome;
  info.last_text = std::move(text);
}

std::int64_t Scheduler::Timer::last_due() const {
  return backlog.empty() ? *period_start : std::max(*period_start, backlog.back());
}

std::int64_t Scheduler::Timer::wall_time_after(std::int64_t wall_millis) const {
  const std::int64_t every = info.schedule.every_millis;
  return cron ? cron->next_after(wall_millis, served_local)
              : wall_millis + every - (wall_millis - last_due()) % every;
}

void Scheduler::Timer::mark_served(std::size_t count) {
  const std::int64_t served = backlog[count - 1];
  backlog.erase(backlog.begin(), backlog.begin() + static_cast<std::ptrdiff_t>(count));
  dropped = false;
  period_start = std::max(*period_start, served);
  served_local =
      std::max<std::int64_t>(TimeZone::find(info.schedule.time_zone)->to_local(served), 0);
}

// Looks back twice as far each time, so that the work does not grow with the length of an outage.
void Scheduler::Timer::fill_backlog(std::int64_t wall_millis) {
  const std::size_t most = info.schedule.overlap ? limits::kScheduleBacklog : 1;
  const std::int64_t earliest = upcoming - 1;
  std::vector<std::int64_t> found;
  for (std::int64_t from = wall_millis; from > earliest && found.size() <= most;) {
    from = std::max(from - (wall_millis - from) - kShortestScheduleMillis, earliest);
    found.clear();
    for (upcoming = wall_time_after(from); upcoming <= wall_millis;
         upcoming = wall_time_after(upcoming))
      found.push_back(upcoming);
  }
  backlog.append_range(found);
  if (backlog.size() > most) dropped = true;
  while (backlog.size() > most) backlog.pop_front();
}

void Scheduler::Timer::follow_wall_clock(Instant now, std::int64_t wall_millis) {
  const bool was_due = due && !backlog.empty();
  if (!due) {
    if (!period_start) period_start = wall_millis;
    // A new cron expression has missed nothing. A new interval counts from the last due time, and
    // is due once if it has passed.
    if (rhythm_changed)
      period_start = std::max(*period_start, wall_millis - info.schedule.every_millis);
    if (!zone) return;
    upcoming = wall_time_after(last_due());
  }
  fill_backlog(wall_millis);
  if (!was_due) due = backlog.empty() ? now + Millis{upcoming - wall_millis} : now;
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
  if (info.running) return Instant::never();
  if (is_requested()) return Instant{0};
  return due && !info.paused ? *due : Instant::never();
}

void Scheduler::follow_clocks(Instant now, std::int64_t wall_millis) {
  const std::int64_t offset = wall_millis - now.millis;
  // The monotonic clock stands still while the machine sleeps. That time counts, as downtime does.
  const std::int64_t slept = offset - wall_offset_millis_.value_or(offset);
  if (wake_ && now < *wake_ && std::abs(slept) <= kClockNoiseMillis) return;
  wall_offset_millis_ = offset;
  for (auto& [index, timer] : timers_) {
    if (timer.on_wall_clock())
      timer.follow_wall_clock(now, wall_millis);
    else if (!timer.due)
      timer.begin(now, wall_millis);
    else if (slept >= kShortestSleepMillis)
      timer.due = *timer.due + Millis{-slept};
  }
  wake_.reset();
  wake_ = next_wake();
}

bool Scheduler::has_room(const Timer& timer) const {
  const auto running = running_.find(timer.schedule->swarm);
  return timer.info.adds_tasks() || running == running_.end() ||
         running->second.size() < limits::kOpenRounds;
}

std::vector<std::size_t> Scheduler::start_due(Instant now, std::int64_t wall_millis) {
  follow_clocks(now, wall_millis);
  std::vector<std::size_t> started;
  if (now < *wake_) return started;
  for (const auto& [index, timer] : timers_)
    if (!timer.info.adds_tasks() && timer.next_start() <= now) started.push_back(index);
  // Room goes by priority, and then to those that have waited longest.
  std::ranges::stable_sort(started, {}, [this](std::size_t index) {
    const Timer& timer = timers_.at(index);
    return std::pair(-static_cast<int>(timer.schedule->priority), timer.next_start());
  });
  std::erase_if(started, [this](std::size_t index) {
    Timer& timer = timers_.at(index);
    if (!has_room(timer)) return true;
    running_[timer.schedule->swarm].insert(index);
    timer.info.running = true;
    timer.serving = timer.is_requested() ? timer.request : Revision();
    return false;
  });
  wake_.reset();
  return started;
}

void Scheduler::finish(std::size_t index, const SyncReport& report, Instant now,
                       std::int64_t wall_millis) {
  for (auto& [swarm, running] : running_) running.erase(index);
  wake_.reset();
  if (!timers_.contains(index)) return;  // it was removed meanwhile
  Timer& timer = timers_.at(index);
  const std::string_view outcome =
      report.code == Code::kCommitted ? to_text(report.outcome) : to_text(report.code);
  if (timer.cron || timer.serving || outcome != timer.info.last_outcome ||
      timer.info.schedule.every_millis >= kStoreIntervalMillis ||
      now - timer.stored_at >= Millis{kStoreIntervalMillis})
    note_change(index);
  timer.info.running = false;
  if (timer.serving)
    timer.served_request = std::max(timer.served_request, timer.serving);
  else
    timer.skip_missed(now, wall_millis);
  timer.info.partly_decided = is_partly_decided(report);
  timer.note_run(outcome, first_problem(report), wall_millis);
}

std::vector<Scheduler::DueTask> Scheduler::due_tasks(Instant now, std::int64_t wall_millis) {
  follow_clocks(now, wall_millis);
  std::vector<DueTask> tasks;
  if (now < *wake_) return tasks;
  for (const auto& [index, timer] : timers_)
    if (timer.info.adds_tasks() && timer.next_start() <= now)
      tasks.push_back({index, scheduled_task_id(timer.info.schedule.name, timer.backlog.front()),
                       timer.dropped});
  return tasks;
}

void Scheduler::finish_task(std::size_t index, std::string_view outcome, std::string text,
                            Instant now, std::int64_t wall_millis) {
  Timer& timer = timers_.at(index);
  const bool refused = outcome == kTaskRefused;
  if (!refused || timer.info.last_outcome != kTaskRefused) note_change(index);
  timer.note_run(outcome, std::move(text), wall_millis);
  timer.due = refused ? now + kRefusedTaskDelay : now;
  wake_.reset();
  if (!refused) timer.mark_served(1);
}

void Scheduler::forget_texts() {
  configured_changed_ = true;
  for (auto& [index, timer] : timers_) timer.info.last_text.clear();
}

StoredSchedule Scheduler::Timer::store(Instant now, std::int64_t wall_millis) {
  stored_at = now;
  const std::int64_t due_wall_millis = wall_millis + (due.value_or(now) - now).count;
  // A purge erases only the texts in the store's own row.
  const bool keeps_text = !info.added || info.adds_tasks();
  return {info.schedule.name,
          info.schedule.swarm,
          on_wall_clock() ? *period_start : due_wall_millis - info.schedule.every_millis,
          info.runs,
          info.last_wall_millis,
          info.last_outcome,
          to_utf8(beginning_of(info.last_text, keeps_text ? kStoredTextBytes : 0)),
          rhythm_of(info),
          served_local,
          served_request,
          info.partly_decided};
}

std::optional<std::vector<StoredSchedule>> Scheduler::take_changes(Instant now,
                                                                   std::int64_t wall_millis) {
  if (!std::exchange(configured_changed_, false)) return std::nullopt;
  std::vector<StoredSchedule> stored;
  for (auto& [index, timer] : timers_)
    if (!timer.info.added) stored.push_back(timer.store(now, wall_millis));
  return stored;
}

std::vector<StoredSchedule> Scheduler::take_added_changes(Instant now, std::int64_t wall_millis) {
  std::vector<StoredSchedule> stored;
  for (const std::size_t index : std::exchange(added_changed_, {}))
    if (const auto timer = timers_.find(index); timer != timers_.end())
      stored.push_back(timer->second.store(now, wall_millis));
  return stored;
}

void Scheduler::note_change(std::size_t index) {
  if (timers_.at(index).info.added)
    added_changed_.insert(index);
  else
    configured_changed_ = true;
}

Instant Scheduler::next_wake() const {
  if (wake_) return *wake_;
  Instant next = Instant::never();
  for (const auto& [index, timer] : timers_)
    if (has_room(timer)) next = std::min(next, timer.next_start());
  return next;
}

std::vector<ScheduleInfo> Scheduler::status(Instant now, std::int64_t wall_millis) const {
  std::vector<ScheduleInfo> all;
  for (auto [index, timer] : timers_) {
    if (!timer.zone) {
      timer.info.last_outcome = kScheduleSuspended;
      timer.info.last_text = timer.zone.error().text;
      all.push_back(std::move(timer.info));
      continue;
    }
    if (timer.on_wall_clock()) timer.follow_wall_clock(now, wall_millis);
    if (!timer.due) timer.begin(now, wall_millis);
    if (timer.info.paused) timer.skip_missed(now, wall_millis);
    if (timer.on_wall_clock() && *timer.period_start - wall_millis > kHarmlessSetbackMillis) {
      timer.info.last_outcome = kScheduleSuspended;
      timer.info.last_text = "the clock was set back; to run earlier, rename the schedule";
    }
    Instant next = std::max(*timer.due, now);
    if (timer.info.running)
      next = timer.cron ? now + Millis{timer.upcoming - wall_millis} : timer.next_after(now);
    all.emplace_back(std::move(timer.info)).next_wall_millis = wall_millis + (next - now).count;
  }
  return all;
}

}  // namespace waggle
