#include "coordinator/rounds/scheduler.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "base/text.h"

namespace waggle {
namespace {

constexpr std::int64_t kShortestIntervalMillis = 10;
// A faster schedule does not sync the store for every run, unless the outcome changes.
constexpr std::int64_t kStoreIntervalMillis = 1'000;
constexpr std::int64_t kShortestSleepMillis = 1'000;
constexpr std::size_t kStoredTextBytes = 512;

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
  if (schedule.every_millis < kShortestIntervalMillis)
    return invalid(
        fmt::format("`every` needs a duration of at least {}ms", kShortestIntervalMillis));
  if (schedule.min_offers > limits::kSessions)
    return invalid(fmt::format("`min_offers` can be at most {}", limits::kSessions));
  schedules.push_back(std::move(schedule));
  return {};
}

Scheduler::Scheduler(const std::vector<Schedule>& schedules,
                     const std::vector<StoredSchedule>& stored) {
  for (const Schedule& schedule : schedules) {
    Timer& timer = timers_.emplace_back(Timer{{schedule}});
    const auto found = std::ranges::find(stored, schedule.name, &StoredSchedule::name);
    if (found == stored.end() || found->swarm != schedule.swarm) continue;
    timer.recovered_period_start = found->period_start_wall_millis;
    timer.info.runs = found->runs;
    timer.info.last_wall_millis = found->last_wall_millis;
    timer.info.last_outcome = found->last_outcome;
    timer.info.last_text = found->last_text;
  }
}

void Scheduler::Timer::begin(Instant now, std::int64_t wall_millis) {
  const std::int64_t every = info.schedule.every_millis;
  // The period can start in the future if the clock was set back.
  const std::int64_t elapsed =
      std::max<std::int64_t>(wall_millis - recovered_period_start.value_or(wall_millis), 0);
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
    if (!timer.due) timer.begin(now, wall_millis);
    if (slept >= kShortestSleepMillis) timer.due = *timer.due + Millis{-slept};
    if (now < timer.next_start()) continue;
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
  changed_ = changed_ || outcome != timer.info.last_outcome ||
             timer.info.schedule.every_millis >= kStoreIntervalMillis ||
             now - stored_at_ >= Millis{kStoreIntervalMillis};
  timer.due = timer.next_after(now);
  timer.info.running = false;
  ++timer.info.runs;
  timer.info.last_wall_millis = wall_millis;
  timer.info.last_outcome = outcome;
  timer.info.last_text = first_problem(report);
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
    stored.push_back({info.schedule.name, info.schedule.swarm,
                      due_wall_millis - info.schedule.every_millis, info.runs,
                      info.last_wall_millis, info.last_outcome,
                      to_utf8(beginning_of(info.last_text, kStoredTextBytes))});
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
    if (!timer.due) timer.begin(now, wall_millis);
    const Instant next =
        timer.info.running ? timer.next_after(now) : std::max(timer.next_start(), now);
    all.emplace_back(std::move(timer.info)).next_wall_millis = wall_millis + (next - now).count;
  }
  return all;
}

}  // namespace waggle
