#include "tests/sim/task_tree_truth.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/json/document_fields.h"

namespace waggle::sim {
namespace {

using Tasks = TaskTreeTruth::Tasks;

bool descends_from(const Task& task, const std::string& ancestor, const Tasks& tasks) {
  return task.id == ancestor ||
         (!task.parent.empty() && descends_from(tasks.at(task.parent), ancestor, tasks));
}

bool is_cancelled(const Task& task, const Tasks& tasks) {
  return task.state == TaskState::kCancelled || task.tree_cancelled ||
         (!task.parent.empty() && is_cancelled(tasks.at(task.parent), tasks));
}

}  // namespace

bool TaskTreeTruth::take(const Task* before, const Task& task, std::string_view document,
                         const Mutation* by, const Tasks& tasks, const Found& found) {
  const Json steps = parse_json(member_text(document, "steps")).value_or(Json::Object{});
  const Json earlier = std::exchange(steps_[task.id], steps);
  if (before == nullptr) {
    if (!task.parent.empty() && (by == nullptr || by->attempt.token != last_tokens_[task.parent] ||
                                 tasks.at(task.parent).state != TaskState::kOpen ||
                                 is_cancelled(tasks.at(task.parent), tasks)))
      found("tasks", fmt::format("{} is spawned, and not by running work", task.id));
    return false;
  }
  if (task.state == TaskState::kOpen || task.state == TaskState::kDead)
    for (const auto& [name, step] : earlier.members())
      if (step.find("result") != nullptr &&
          (steps.find(name) == nullptr || *steps.find(name) != step))
        found("tasks", fmt::format("the step {} of {} has lost its result", name, task.id));

  Task expected = *before;
  const bool amends = by != nullptr && amends_task(task_write_of(by->entries.front()));
  if (amends) {
    const TaskReport report =
        read_task_report(std::get<PutOp>(by->entries.front().op).bytes).value();
    if (report.kind == TaskReport::Kind::kCharge) expected.cost += report.amount;
    if (report.kind == TaskReport::Kind::kBudget) expected.budget = report.amount;
    if (report.kind == TaskReport::Kind::kStep) take_write(*by, found);
  } else if (task.tree_cancelled && !before->tree_cancelled) {
    expected.tree_cancelled = true;
  } else if (task.deleted_tasks > before->deleted_tasks) {
    expected.deleted_tasks = task.deleted_tasks;
    expected.deleted_cost = std::max(before->deleted_cost, task.deleted_cost);
  } else {
    if (task.cost != before->cost) found("tasks", fmt::format("{} has lost a charge", task.id));
    return false;
  }
  if (task != expected) found("tasks", fmt::format("{} is amended to {}", task.id, document));
  return true;
}

void TaskTreeTruth::take_start(const Task& task, const Claim& claim, const Tasks& tasks,
                               const Found& found) {
  last_tokens_[task.id] = claim.token;
  if (is_cancelled(task, tasks))
    found("tasks", fmt::format("{} starts in a cancelled tree", task.id));
  if (!claim.handed_by.empty()) return;
  for (const auto& [id, other] : tasks) {
    for (const std::string& awaited : task.after_tree)
      if (descends_from(other, awaited, tasks) &&
          (other.state == TaskState::kOpen || other.state == TaskState::kDead))
        found("tasks", fmt::format("{} starts before {} has ended", task.id, id));
    if (!other.budget || !descends_from(task, id, tasks)) continue;
    Amount spent;
    for (const auto& [name, member] : tasks)
      if (descends_from(member, id, tasks)) spent += member.cost;
    if (spent >= *other.budget)
      found("tasks", fmt::format("{} starts, although {} has used its budget", task.id, id));
  }
}

// A later attempt than the last one that is known may have started in a history that was undone.
void TaskTreeTruth::take_write(const Mutation& write, const Found& found) const {
  const auto last = last_tokens_.find(write.attempt.task);
  if (write.attempt && !write.was_lost() && last != last_tokens_.end() &&
      last->second > write.attempt.token)
    found("tasks", fmt::format("a replaced attempt at {} has written {}", write.attempt.task,
                               write.entries.front().key.value()));
}

}  // namespace waggle::sim
