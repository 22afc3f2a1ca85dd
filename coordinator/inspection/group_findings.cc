#include "coordinator/inspection/group_findings.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "features/claims/claim_record.h"
#include "features/tasks/task.h"

namespace waggle::coord::inspection {
namespace {

// Empty if the reader may not see that task.
std::string limit_setter_text(const Diagnosis& diagnosis, Revision added) {
  if (!added) return ", set with `waggle task limit`";
  const auto& tasks = diagnosis.context.swarm.tasks.by_age();
  const auto task = tasks.find(added);
  if (task == tasks.end() || !diagnosis.may(Act::kRead, task_key(task->second).value())) return {};
  return ", set by task " + quoted_name(task->second);
}

}  // namespace

bool GroupSurvey::add_ready(const TaskQueue::Slot& slot) {
  const std::string& name = slot.task.group;
  if (name.empty()) return false;
  const TaskQueue::Group& group = queue_.groups().at(name);
  const bool held_back = group.held_back(context_.step.now());
  if (held_back)
    held_back_[name].add(slot);
  else if (group.full())
    full_[name].waiting.add(slot);
  return held_back;
}

void GroupSurvey::report() {
  report_full_groups();
  for (const auto& [name, backlog] : held_back_) report_held_back(name, backlog);
}

void GroupSurvey::describe(const std::string& name) {
  if (!diagnosis_.may(Act::kRead, task_group_key(name).value())) return;
  if (const auto group = queue_.groups().find(name); group != queue_.groups().end())
    diagnosis_.describe("group", fmt::format("Group {} is {}.", quoted_name(name),
                                             group->second.state(context_.step.now())));
  else if (queue_.settings().contains(name))
    diagnosis_.describe("group", fmt::format("Group {} {}has no open task.", quoted_name(name),
                                             queue_.settings_of(name).is_paused(context_.step.now())
                                                 ? "is paused, and "
                                                 : ""));
}

void GroupSurvey::report_held_back(const std::string& name, const Backlog& backlog) {
  diagnosis_.sampled_tasks.push_back(backlog.oldest);
  const Key key = task_group_key(name);
  Finding finding{Cause::kPausedGroup, diagnosis_.changed_at(key), backlog.tasks};
  finding.text = fmt::format("{}, because {}.", tasks_text(backlog.tasks, "waits", "wait"),
                             closed_group_text(diagnosis_, name));
  if (queue_.groups().at(name).opens_at != Instant::never())
    return diagnosis_.add_fact(finding.text);
  finding.advice = "Resume the group when its tasks may run again.";
  if (diagnosis_.may(Act::kWrite, key.value()))
    finding.commands = {diagnosis_.command("task resume", name)};
  diagnosis_.add(std::move(finding));
}

void GroupSurvey::report_full_groups() {
  if (full_.empty()) return;
  for (const Claim* claim : context_.swarm.claims.table().all()) {
    if (!is_task_key(claim->pattern)) continue;
    const auto slot = queue_.slots().find(task_id_of(claim->pattern));
    if (slot == queue_.slots().end()) continue;
    if (const auto group = full_.find(slot->second.task.group); group != full_.end())
      group->second.holders.push_back(&slot->second);
  }
  for (const auto& [name, group] : full_) report_full_group(name, group);
}

void GroupSurvey::report_full_group(const std::string& name, const FullGroup& group) {
  // A group whose places change hands, or whose holders store checkpoints, is only busy.
  Finding finding{Cause::kFullGroup, ready_since(diagnosis_, *group.waiting.oldest),
                  group.waiting.tasks};
  for (const TaskQueue::Slot* holder : group.holders)
    finding.since_wall_millis =
        std::max(finding.since_wall_millis,
                 diagnosis_.changed_at(claim_key(task_key(holder->task.id).value())));
  const TaskQueue::Group& places = queue_.groups().at(name);
  // A place without a claim belongs to work that is being stopped, and is free in seconds.
  const bool frees_soon = group.holders.size() < places.concurrency().count;
  if (frees_soon) finding.since_wall_millis = context_.step.wall_millis();
  if (!diagnosis_.has_lasted(finding.since_wall_millis)) return;
  // Tasks that take no longer than usual do not block their group.
  const auto is_on_time = [&](const TaskQueue::Slot* holder) {
    const Key key = task_key(holder->task.id);
    return diagnosis_.age(diagnosis_.changed_at(claim_key(key.value()))) <
           diagnosis_.patience(key.value(), diagnosis_.min_age_millis);
  };
  // Slow holders are no fault, and a silent one has its own finding.
  const bool is_fact = diagnosis_.min_age_millis > 0;
  if (is_fact ? std::ranges::any_of(group.holders, is_on_time) : !diagnosis_.admit(finding.cause))
    return;
  diagnosis_.explained.insert(task_key(group.waiting.oldest->task.id).value());
  std::vector<std::string> holders;
  for (const TaskQueue::Slot* holder : group.holders) {
    const std::string& id = holder->task.id;
    const Key key = task_key(id);
    if (!diagnosis_.may(Act::kRead, key.value())) continue;
    const Claim* claim = context_.swarm.claims.table().find(key.value());
    if (holders.size() == Things::kNamed / 2) continue;
    finding.on.add("task", id);
    holders.push_back(quoted_name(id));
    if (claim == nullptr || !may_see_claim(context_, claim->pattern)) continue;
    finding.on.add("agent", holding_agent(*claim));
    holders.back() += fmt::format(" (worker {})", quoted_name(holding_agent(*claim)));
  }
  const std::size_t others = places.held - holders.size();
  if (others > 0) holders.push_back(fmt::format("{} not shown", others));
  finding.text = fmt::format(
      "{} for a place in group {}, whose limit is {}{}. It is taken by {}.",
      tasks_text(finding.blocked, "waits", "wait"), quoted_name(name), places.concurrency().count,
      limit_setter_text(diagnosis_, places.concurrency().set_by), fmt::join(holders, ", "));
  if (is_fact) return diagnosis_.add_fact(finding.text);
  finding.advice = "Wait for a holder to finish, or cancel one that hangs.";
  if (finding.on.count > 0)
    finding.commands = {diagnosis_.command("task show", finding.on.named.front().name)};
  diagnosis_.add(std::move(finding));
}

bool is_held_back(const Diagnosis& diagnosis, const QueuedTask& task) {
  if (task.group.empty()) return false;
  const TaskQueue::Group& group = diagnosis.context.swarm.tasks.queue().groups().at(task.group);
  return group.held_back(diagnosis.context.step.now());
}

std::string closed_group_text(const Diagnosis& diagnosis, const std::string& name) {
  const TaskQueue::Group& group = diagnosis.context.swarm.tasks.queue().groups().at(name);
  if (group.opens_at == Instant::never())
    return fmt::format("group {} is paused", quoted_name(name));
  const Millis left = group.opens_at - diagnosis.context.step.now();
  if (left.count <= 0)
    return fmt::format("group {} is full at its limit of {}{}", quoted_name(name),
                       group.concurrency().count,
                       limit_setter_text(diagnosis, group.concurrency().set_by));
  if (group.reached == 0)
    return fmt::format(
        "group {} {}, for another {}", quoted_name(name),
        group.settings.throttled ? "is throttled at a worker's request" : "is paused",
        time_left_text(left.count));
  const TaskQueue::Limit limit = group.rates_in_force().at(group.reached);
  return fmt::format("group {} is at its rate limit of {}{}, for another {}", quoted_name(name),
                     to_text(Rate{limit.count, group.reached}),
                     limit_setter_text(diagnosis, limit.set_by), time_left_text(left.count));
}

}  // namespace waggle::coord::inspection
