#include "coordinator/rounds/scheduler.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"

namespace waggle {
namespace {

constexpr std::int64_t kShortestIntervalMillis = 10;

// Explains an unsuccessful run by its first problem.
std::string first_problem(const SyncReport& report) {
  if (!report.text.empty() || exit_code(report.outcome) == 0) return report.text;
  if (!report.missing.empty())
    return fmt::format("{} of {} members did not answer, including {}", report.missing.size(),
                       report.expected, report.missing.front().value());
  for (const KeyReport& key : report.keys) {
    if (!key.unused_offers.empty())
      return fmt::format("{}: {}", key.key.value(), key.unused_offers.front().text);
    if (exit_code(key.outcome) != 0)
      return fmt::format("{}: {}", key.key.value(), to_text(key.outcome));
  }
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

Scheduler::Scheduler(const std::vector<Schedule>& schedules) {
  for (const Schedule& schedule : schedules) timers_.push_back({{schedule}});
}

Instant Scheduler::Timer::next_after(Instant now) const {
  const Instant last = due.value_or(now);
  if (last > now) return last;
  const std::int64_t every = info.schedule.every_millis;
  return last + Millis{((now - last).count / every + 1) * every};
}

std::vector<std::size_t> Scheduler::start_due(Instant now) {
  std::vector<std::size_t> started;
  for (std::size_t index = 0; index < timers_.size(); ++index) {
    Timer& timer = timers_[index];
    if (!timer.due) timer.due = timer.next_after(now);
    if (timer.info.running || now < *timer.due) continue;
    timer.info.running = true;
    started.push_back(index);
  }
  return started;
}

void Scheduler::finish(std::size_t index, const SyncReport& report, Instant now,
                       std::int64_t wall_millis) {
  Timer& timer = timers_[index];
  timer.due = timer.next_after(now);
  timer.info.running = false;
  ++timer.info.runs;
  timer.info.last_wall_millis = wall_millis;
  timer.info.last_outcome =
      report.code == Code::kCommitted ? to_text(report.outcome) : to_text(report.code);
  timer.info.last_text = first_problem(report);
}

Instant Scheduler::next_wake() const {
  Instant next = Instant::never();
  for (const Timer& timer : timers_)
    if (timer.due && !timer.info.running) next = std::min(next, *timer.due);
  return next;
}

std::vector<ScheduleInfo> Scheduler::status(Instant now, std::int64_t wall_millis) const {
  std::vector<ScheduleInfo> all;
  for (const Timer& timer : timers_)
    all.emplace_back(timer.info).next_wall_millis =
        wall_millis + (timer.next_after(now) - now).count;
  return all;
}

}  // namespace waggle
