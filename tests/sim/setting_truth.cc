#include "tests/sim/setting_truth.h"

#include <algorithm>
#include <ctime>

#include <fmt/format.h>

#include "protocol/writes/mutation.h"

namespace waggle::sim {
namespace {

// Of "20300131T090000.000Z".
std::int64_t due_time_of(const std::string& stamp) {
  std::tm time{};
  strptime(stamp.c_str(), "%Y%m%dT%H%M%S", &time);
  return 1'000 * timegm(&time) + std::stoll(stamp.substr(16, 3));
}

}  // namespace

void SettingTruth::take(const Key& key, const Record& record) {
  if (const std::optional<Register> document = register_of(&record)) {
    const auto definition = [&] {
      const Json* schedule = field(key, "schedule");
      return schedule != nullptr ? schedule->canonical() : "";
    };
    const std::string before = definition();
    records_[key] = parse_json(document->bytes).value();
    if (definition() != before) changed_at_[key] = record.commit_wall_millis;
  } else {
    records_.erase(key);
    last_due_.erase(key);
  }
}

const Json* SettingTruth::field(const Key& key, const char* name) const {
  return records_.contains(key) ? records_.at(key).find(name) : nullptr;
}

bool SettingTruth::is_paused(const Key& key) const {
  return records_.contains(key) && *field(key, "state") == Json("paused") &&
         field(key, "until") == nullptr;
}

std::int64_t SettingTruth::number(const std::string& group, const char* name) const {
  const Json* value = field(task_group_key(group), name);
  return value != nullptr ? std::stoll(value->dump()) : 0;
}

void SettingTruth::take_added(const Task& task, const Tasks& tasks, const Found& found) {
  const auto is_open = [](const Task& one) { return one.state == TaskState::kOpen; };
  for (const auto& [id, other] : tasks)
    if (is_open(other) && other.group == task.group && other.rate.starts > 0 &&
        task.rate.starts == 0)
      found("tasks", fmt::format("{} does not keep the rate of {}", task.id, id));
  if (task.by.value() != kCoordinatorName) return;
  const std::size_t dash = task.id.rfind('-');
  const Key key(std::string(kScheduleKeys) + task.id.substr(0, dash));
  const Json* schedule = field(key, "schedule");
  if (schedule == nullptr) return found("tasks", fmt::format("{} has no schedule", task.id));
  for (const auto& [id, other] : tasks)
    // A descendant with dependencies may be blocked by a dead task.
    if (is_open(other) && other.after.empty() && id.starts_with(task.id.substr(0, dash + 1)) &&
        *schedule->find("overlap") != Json(true))
      found("tasks", fmt::format("{} is added while {} is open", task.id, id));
  if (!task.id.ends_with('Z')) return;  // it was run by hand
  if (is_paused(key)) found("tasks", fmt::format("{} is added by a paused schedule", task.id));
  const std::int64_t due = due_time_of(task.id.substr(dash + 1));
  const std::int64_t last = std::exchange(last_due_[key], due);
  // A change may begin another rhythm.
  const std::int64_t every =
      last > changed_at_[key] ? std::stoll(schedule->find("every")->dump()) : 1;
  if (last != 0 && (due <= last || (due - last) % every != 0))
    found("tasks",
          fmt::format("{} is due {} ms after its schedule's last task", task.id, due - last));
}

void SettingTruth::take_throttled(const Task& task, std::int64_t until_wall_millis,
                                  const Found& found) const {
  if (task.group.empty() ? task.retry_wall_millis < until_wall_millis
                         : !is_paused(task_group_key(task.group)) &&
                               number(task.group, "until") < until_wall_millis)
    found("tasks", fmt::format("{} was throttled, and does not wait for it", task.id));
}

void SettingTruth::take_start(const Task& task, std::int64_t wall_millis, const Tasks& tasks,
                              const Found& found) {
  if (task.group.empty()) return;
  const Key key = task_group_key(task.group);
  if (is_paused(key) || wall_millis < number(task.group, "until"))
    found("tasks", fmt::format("{} starts while its group is paused", task.id));
  std::vector<Rate> rates;
  if (const Json* set = field(key, "rates")) {
    for (const Json& text : *set->array()) rates.push_back(parse_rate(*text.text()).value());
  } else {
    for (const auto& [id, other] : tasks)
      if (other.state == TaskState::kOpen && other.group == task.group && other.rate.starts > 0)
        rates.push_back(other.rate);
  }
  // A start counts for the windows that apply to it.
  std::map<std::int64_t, std::uint32_t> most;
  for (const Rate rate : rates)
    most[rate.window_millis] =
        std::min(most.try_emplace(rate.window_millis, rate.starts).first->second, rate.starts);
  for (const auto& [window, limit] : most) {
    std::vector<std::int64_t>& starts = starts_[{task.group, window}];
    starts.erase(starts.begin(), std::ranges::upper_bound(starts, wall_millis - window));
    starts.push_back(wall_millis);
    if (starts.size() > limit)
      found("tasks", fmt::format("{} is start {} of its group within {} ms", task.id, starts.size(),
                                 window));
  }
}

}  // namespace waggle::sim
