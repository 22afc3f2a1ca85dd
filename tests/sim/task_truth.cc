#include "tests/sim/task_truth.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "features/claims/claim_record.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "tests/sim/value_truth.h"

namespace waggle::sim {
namespace {

std::optional<TaskReport> report_of(const Mutation* by) {
  if (by == nullptr) return std::nullopt;
  const auto* put = std::get_if<PutOp>(&by->entries.front().op);
  if (put == nullptr) return std::nullopt;
  Result<TaskReport> report = read_task_report(put->bytes);
  return report ? std::optional(*std::move(report)) : std::nullopt;
}

}  // namespace

std::string_view task_outcome(const std::string& id, const FindTask& find) {
  const std::optional<Task> task = find(id);
  if (!task) return "done";
  if (task->state == TaskState::kOpen && !task->always)
    for (const std::string& other : task->after)
      if (const auto outcome = task_outcome(other, find); outcome == "dead" || outcome == "blocked")
        return "blocked";
  return to_text(task->state);
}

void TaskTruth::take(const Key& key, const Record& record, const Mutation* by, const Claim* claim,
                     const Found& found) {
  const std::string id(task_id_of(key.value()));
  const Key removing = std::exchange(removing_, {});
  if (!removing.empty() && id.contains('/') && (key != removing || record.live()))
    found("tasks", fmt::format("{} has lost a task, and is not removed", removing.value()));
  if (id.contains('/')) return settings_.take(key, record);
  const std::optional<Register> document = register_of(&record);
  const auto before = tasks_.find(id);
  if (!document) {
    const Task* const last = before == tasks_.end() ? nullptr : &before->second;
    const bool expired =
        last != nullptr &&
        (last->state == TaskState::kDone || last->state == TaskState::kCancelled) &&
        record.commit_wall_millis - last->ended_wall_millis >= limits::kEndedTaskMillis;
    if (!expired) found("tasks", fmt::format("the task {} is gone", id));
    tasks_.erase(id);
    running_.erase(id);
    return;
  }
  Result<Task> task = recover_task(id, document->bytes);
  if (!task) {
    found("tasks", fmt::format("the task {} can't be read: {}", id, task.error().text));
    return;
  }
  const TaskState was = before == tasks_.end() ? TaskState::kOpen : before->second.state;
  const std::optional<TaskReport> report = report_of(by);
  if (trees_.take(before == tasks_.end() ? nullptr : &before->second, *task, document->bytes, by,
                  tasks_, found)) {
    before->second = *std::move(task);
    return;
  }
  if (before == tasks_.end()) {
    settings_.take_added(*task, tasks_, found);
    if ((by == nullptr && task->by.value() != kCoordinatorName) ||
        task->state != TaskState::kOpen || task->attempts != 0)
      found("tasks", fmt::format("{} begins as {}", id, document->bytes));
    effects_.erase(id);
  } else if (was == TaskState::kDone || was == TaskState::kCancelled) {
    found("tasks", fmt::format("{} was {} and is {} now", id, to_text(was), to_text(task->state)));
  } else if (task->state == TaskState::kDone) {
    if (was != TaskState::kOpen) found("tasks", fmt::format("{} was dead, and is done", id));
    take_done(*task, record, by, claim, found);
  } else if (task->state == TaskState::kCancelled) {
    const bool asked = by != nullptr && std::holds_alternative<DeleteOp>(by->entries.front().op);
    if (by == nullptr && task->by.value() == kCoordinatorName)
      removing_ = Key(std::string(kScheduleKeys) + id.substr(0, id.rfind('-')));
    else if (!asked)
      found("tasks", fmt::format("{} is cancelled, and nobody asked for it", id));
    for (const auto& [other, one] : tasks_)
      if (one.state == TaskState::kOpen && !one.always && one.after.contains(id) &&
          one.parent.empty())
        found("tasks", fmt::format("{} is cancelled, and {} comes after it", id, other));
  } else if (was == TaskState::kDead) {
    if (!report || report->kind != TaskReport::Kind::kReopen || task->state != TaskState::kOpen)
      found("tasks", fmt::format("{} was dead, and nobody reopened it", id));
  } else {
    take_failed(before->second, *task, by, found);
  }
  tasks_.insert_or_assign(id, *std::move(task));
}

void TaskTruth::take_done(const Task& task, const Record& record, const Mutation* by,
                          const Claim* claim, const Found& found) {
  const std::optional<TaskReport> report = report_of(by);
  if (!report || report->kind != TaskReport::Kind::kDone || claim == nullptr ||
      claim->token != by->fence) {
    found("tasks", fmt::format("{} is done, and not by who held it", task.id));
    return;
  }
  const auto effect = effects_.find(task.id);
  const bool wrote = effect != effects_.end() && effect->second.at == record.version;
  std::size_t written = 0;
  for (const ProposedWrite& write : report->writes) {
    if (!wrote) break;
    const auto one = effect->second.writes.find(write.key);
    written +=
        one != effect->second.writes.end() && is_same_value(one->second, write.value) ? 1 : 0;
  }
  if (written != report->writes.size() || (wrote && written != effect->second.writes.size()))
    found("tasks", fmt::format("{} is done, and did not write what was reported", task.id));
}

void TaskTruth::take_failed(const Task& before, const Task& task, const Mutation* by,
                            const Found& found) {
  const std::optional<TaskReport> report = report_of(by);
  if (report && report->throttled) {
    if (task.attempts != before.attempts || task.state != TaskState::kOpen)
      found("tasks", fmt::format("{} was throttled, and used an attempt", task.id));
    if (steady_clock_)
      settings_.take_throttled(
          task, task.failures.back().wall_millis + report->retry_after_millis.value_or(0), found);
    return;
  }
  if (by == nullptr && task.failures == before.failures && task.attempts == before.attempts) {
    Task stopped = before;
    stopped.stops = task.stops;
    if (task.stops.empty() || task != stopped)
      found("tasks", fmt::format("{} was given back, and has changed", task.id));
    return;
  }
  const bool for_good = report && !report->retry;
  const bool uncounted =
      had_shortage_ && !for_good && task.retries > 0 && task.attempts == before.attempts;
  const bool dead = for_good || task.attempts > task.retries;
  if ((task.attempts != before.attempts + 1 && !uncounted) ||
      (task.state == TaskState::kDead) != dead ||
      (by != nullptr && (!report || report->kind != TaskReport::Kind::kFailed)))
    found("tasks", fmt::format("{} is {} after {} attempts of {}", task.id, to_text(task.state),
                               task.attempts, task.retries + 1));
}

void TaskTruth::take_claim(const Claim& claim, std::int64_t wall_millis, const Found& found) {
  const std::string id(task_id_of(claim.pattern));
  const auto task = tasks_.find(id);
  if (task == tasks_.end() || task->second.state != TaskState::kOpen) {
    found("tasks",
          fmt::format("{} is given to {}, and is not open", id, claim.holder.agent.value()));
    return;
  }
  trees_.take_start(task->second, claim, tasks_, found);
  if (steady_clock_ && claim.handed_by.empty())
    settings_.take_start(task->second, wall_millis, tasks_, found);
  const auto find = [this](const std::string& other) {
    return tasks_.contains(other) ? std::optional(tasks_.at(other)) : std::nullopt;
  };
  for (const std::string& other : task->second.after) {
    const std::string_view outcome = task_outcome(other, find);
    // A handover continues an attempt, during which a dependency may have been retried.
    if (task->second.always ? outcome == "open" && claim.handed_by.empty() : outcome != "done")
      found("tasks", fmt::format("{} is given out while {} is {}", id, other, outcome));
  }
}

void TaskTruth::take_attempt(const Key& key, const Record& record, const Found& found) {
  const std::string id(task_id_of(pattern_of(key.value())));
  const auto task = tasks_.find(id);
  if (task == tasks_.end() || task->second.group.empty()) return;
  const bool stopping = stopping_claim_of(key, record).has_value();
  if (!stopping && !claim_of(key, record)) {
    const auto ended = running_.extract(id);
    if (ended && !ended.mapped() && metadata_text(record.metadata, "ended") == kTaskCancelled)
      found("tasks", fmt::format("{} is cancelled, and loses its place at once", id));
    return;
  }
  // A limit that is lowered lets the running tasks finish.
  if (!running_.insert_or_assign(id, stopping).second) return;
  const std::int64_t set = settings_.number(task->second.group, "concurrency");
  const auto in_group = std::ranges::count_if(
      running_, [&](const auto& one) { return tasks_.at(one.first).group == task->second.group; });
  if (in_group > (set > 0 ? set : task->second.concurrency))
    found("tasks", fmt::format("{} runs, although its group is full", id));
}

void TaskTruth::take_write(const Key& key, const Record& record, const Found& found) {
  const auto task = record.metadata.find("task");
  if (record.writer.agent != AgentId(kCoordinatorName) || task == record.metadata.end()) return;
  const auto [effect, fresh] = effects_.try_emplace(task->second, Effect{record.version, {}});
  if (effect->second.at != record.version)
    found("tasks", fmt::format("{} wrote twice", task->second));
  if (const std::optional<Register> value = register_of(&record))
    effect->second.writes[key] = *value;
}

void TaskTruth::clear() {
  tasks_.clear();
  effects_.clear();
  removing_ = {};
  running_.clear();
  settings_ = {};
  trees_ = {};
}

}  // namespace waggle::sim
