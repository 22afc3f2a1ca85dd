#include "coordinator/tasks/task_table.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

#include "base/json/document_fields.h"
#include "base/json/json_document.h"
#include "base/parse_number.h"

namespace waggle::coord {

std::optional<Task> TaskTable::find(const std::string& id) const {
  if (const auto found = active_.find(id); found != active_.end()) return found->second;
  const RecordPtr record = ledger_.find(task_key(id));
  const Register* const document = register_in(record.get());
  if (document == nullptr) return std::nullopt;
  Result<Task> ended = recover_task(id, document->bytes);
  return ended ? std::optional(*std::move(ended)) : std::nullopt;
}

std::int64_t TaskTable::stored_number(const std::string& id, std::string_view name) const {
  const RecordPtr record = ledger_.find(task_key(id));
  const Register* const document = register_in(record.get());
  if (document == nullptr) return 0;
  return parse_number<std::int64_t>(member_text(document->bytes, name)).value_or(0);
}

Revision TaskTable::added_at(const std::string& id) const {
  return Revision(static_cast<std::uint64_t>(stored_number(id, "added")));
}

bool TaskTable::is_open(const std::string& id) const {
  const auto found = active_.find(id);
  return found != active_.end() && found->second.state == TaskState::kOpen;
}

bool TaskTable::is_in_cancelled_tree(const std::string& id) const {
  const TaskNode* const node = trees_.find(id);
  return node != nullptr && node->is_cancelled();
}

bool TaskTable::has_open_tree(const std::string& id) const {
  return queue_.contains(join_of(id)) && !is_in_cancelled_tree(id);
}

bool TaskTable::runs_within(FenceToken token, const std::string& id) const {
  const Claim* const claim = claims_.table().of_token(token);
  if (claim == nullptr || claim->stopping || !is_task_key(claim->pattern)) return false;
  const auto task = active_.find(task_id_of(claim->pattern));
  return task != active_.end() &&
         trees_.is_or_descends_from(task->second, [&](const auto& one) { return one.id == id; });
}

std::string TaskTable::awaited_slot(const std::string& id, bool tree) const {
  return tree && queue_.contains(join_of(id)) ? join_of(id) : id;
}

bool TaskTable::can_progress(const std::string& id) const {
  return (is_join(id) || is_open(id)) && !queue_.slots().at(id).stuck();
}

std::vector<std::string> TaskTable::take_changed() {
  std::vector<std::string> changed = queue_.take_ended_trees();
  for (const std::string& id : changed) release_tree(*trees_.find(id));
  for (const std::string& id : std::exchange(blocked_, {})) changed.emplace_back(task_of_slot(id));
  return changed;
}

std::string TaskTable::dead_dependency(const std::string& id,
                                       std::map<std::string, std::string>& known) const {
  const TaskQueue::Slots& slots = queue_.slots();
  auto at = slots.find(id);
  if (at == slots.end() || at->second.aside || !at->second.stuck()) return {};
  const auto is_stuck = [&](const std::string& other) { return slots.at(other).stuck(); };
  std::vector<std::string> path;
  while (!at->second.aside && !known.contains(at->first)) {
    path.push_back(at->first);
    at = slots.find(*std::ranges::find_if(at->second.waits_for, is_stuck));
  }
  std::string dead = at->second.aside ? at->first : known.at(at->first);
  for (std::string& step : path) known.emplace(std::move(step), dead);
  return dead;
}

void TaskTable::note_read(const std::string& id) {
  ended_.note_read(id, step_.wall_millis());
}

void TaskTable::note_kept(const Task& task) {
  by_age_.emplace(task.added, task.id);
  ranks_.insert(rank_of(task));
  if (task.state == TaskState::kDone) done_.insert(task.id);
}

void TaskTable::note_deleted(const std::string& id) {
  done_.erase(id);
  const Revision added = added_at(id);
  by_age_.erase(added);
  ranks_.erase({-stored_number(id, "priority"), added});
}

void TaskTable::enqueue(const Task& task, Instant not_before) {
  QueuedTask queued{task.id,    task.needs,       task.priority, task.added, task.after,
                    task.group, task.concurrency, task.always,   task.rate,  task.parent};
  for (const std::string& id : task.after_tree) {
    TaskNode& awaited = *node_of(id);
    keep_tree(awaited);
    if (queue_.contains(id)) open_join(awaited);
    queued.after.insert(join_of(id));
  }
  TaskNode* const node = trees_.find(task.id);
  queued.halted = node != nullptr && node->is_halted();
  queued.in_tree = !task.parent.empty() || !task.after_tree.empty() ||
                   (node != nullptr && !node->children.empty());
  // No id has a space.
  if (!task.fair.empty())
    queued.share = "customer " + task.fair;
  else if (!task.parent.empty())
    queued.share = node->root().id;
  blocked_.append_range(queue_.add(std::move(queued), not_before));
  if (task.always) delay_clean_up(task.id, task.after);
}

// A parsed body takes many times the memory of its text, so it stays only in the record.
Task& TaskTable::remember(Task task) {
  task.body.reset();
  for (const std::string& dependency : task.after) pin(dependency);
  if (task.state == TaskState::kDead) ++dead_count_;
  active_ranks_.insert(rank_of(task));
  const std::string id = task.id;
  return active_.emplace(id, std::move(task)).first->second;
}

void TaskTable::mark_dead(Task& task, const AgentId& by, Instant stopped_at) {
  std::ranges::move(queue_.set_aside(task.id, stopped_at), std::back_inserter(blocked_));
  task.state = TaskState::kDead;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  task.retry_wall_millis = 0;
  ++dead_count_;
  step_.count("tasks_dead");
}

void TaskTable::set_priority(Task& task, std::int32_t priority) {
  const Rank before = rank_of(task);
  task.priority = priority;
  for (std::set<Rank>* ranks : {&ranks_, &active_ranks_}) {
    ranks->erase(before);
    ranks->insert(rank_of(task));
  }
}

void TaskTable::mark_open(Task& task) {
  task.state = TaskState::kOpen;
  task.attempts = 0;
  task.ended_wall_millis = 0;
  task.ended_by = {};
  queue_.give_back(task.id, Instant{0});
  --dead_count_;
  step_.count("tasks_reopened");
}

Task TaskTable::mark_ended(const std::string& id, TaskState state, const AgentId& by) {
  Task task = std::move(active_.extract(id).mapped());
  if (task.state == TaskState::kDead) --dead_count_;
  active_ranks_.erase(rank_of(task));
  task.state = state;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  if (state == TaskState::kDone) done_.insert(task.id);
  step_.count(state == TaskState::kDone ? "tasks_done" : "tasks_cancelled");
  if (TaskNode* const node = trees_.find(task.id)) {
    node->cancelled = node->cancelled || state == TaskState::kCancelled;
    node->root().last_end_wall_millis = task.ended_wall_millis;
  }
  return task;
}

void TaskTable::release_dependencies(const Task& task) {
  for (const std::string& awaited : task.after_tree) release_tree(*trees_.find(awaited));
  for (const std::string& dependency : task.after) {
    if (task.state == TaskState::kDone) note_read(dependency);
    unpin(dependency);
  }
}

Change TaskTable::task_change(const Task& task, std::string_view steps) {
  const Key key = task_key(task.id);
  const RecordPtr before = ledger_.find(key);
  const Register earlier = register_of(before.get()).value_or(Register{});
  return {key,
          ledger_.system_record(Register{ContentType::kJson, to_json(task, earlier.bytes, steps)},
                                before ? before->metadata : Metadata())};
}

Change TaskTable::amend(const std::string& id, const std::function<void(Task&)>& edit) {
  const auto active = active_.find(id);
  std::optional<Task> ended = active == active_.end() ? find(id) : std::nullopt;
  Task& task = active != active_.end() ? active->second : ended.value();
  edit(task);
  return task_change(task);
}

// A child pins its parent, so that the parent's id is not reused before the child is deleted.
void TaskTable::join_tree(Task& task) {
  TaskNode* parent = trees_.find(task.parent);
  if (parent == nullptr && !task.parent.empty()) {
    // A restore may have repeated the purge of the parent.
    if (const std::optional<Task> root = find(task.parent); root && root->added < task.added)
      parent = &trees_.add(*root, nullptr);
    else
      task.parent.clear();
  }
  if (parent == nullptr && !task.budget && !task.tree_cancelled && task.deleted_tasks == 0) return;
  TaskNode& node = trees_.add(task, parent);
  if (parent != nullptr) pin(parent->id);
  if (node.root().keepers > 0) pin(node.id);
}

TaskNode* TaskTable::node_of(const std::string& id) {
  if (TaskNode* const node = trees_.find(id)) return node;
  const std::optional<Task> task = find(id);
  return task ? &trees_.add(*task, nullptr) : nullptr;
}

void TaskTable::open_join(TaskNode& node) {
  if (queue_.contains(join_of(node.id))) return;
  if (node.parent != nullptr) open_join(*node.parent);
  queue_.add_join(node.id, node.parent != nullptr ? node.parent->id : "", node.added);
  keep_tree(node);
}

void TaskTable::keep_tree(TaskNode& node) {
  TaskNode& root = node.root();
  if (root.keepers++ > 0) return;
  for (const TaskNode* member : root.members()) pin(member->id);
}

// The time for which its tasks are kept counts from the end of the last one.
void TaskTable::release_tree(TaskNode& node) {
  TaskNode& root = node.root();
  if (--root.keepers > 0) return;
  for (const TaskNode* member : root.members()) {
    ended_.postpone(member->id, root.last_end_wall_millis);
    unpin(member->id);
  }
}

void TaskTable::update_halts(TaskNode& node) {
  for (const TaskNode* member : node.members())
    if (queue_.contains(member->id)) queue_.set_halted(member->id, member->is_halted());
}

std::set<std::string> TaskTable::with_inherited(std::set<std::string> after) const {
  for (std::deque<std::string> ids(after.begin(), after.end()); !ids.empty(); ids.pop_front())
    if (const EndedTasks::Cancelled* const cancelled = ended_.find_cancelled(ids.front()))
      for (const std::string& id : cancelled->awaited)
        if (after.insert(id).second) ids.push_back(id);
  return after;
}

void TaskTable::delay_clean_up(const std::string& waiter, std::set<std::string> after) {
  for (const std::string& id : with_inherited(std::move(after))) {
    const EndedTasks::Cancelled* const cancelled = ended_.find_cancelled(id);
    queue_.wait_for_stop(waiter, id, cancelled != nullptr ? cancelled->stopped_at : Instant{0});
  }
}

void TaskTable::clear() {
  WaitingWorkers waiters = std::move(queue_.line());
  StartWindows starts = std::move(queue_.starts());
  queue_ = {};
  queue_.starts() = std::move(starts);
  queue_.line() = std::move(waiters);
  active_.clear();
  dead_count_ = 0;
  ended_ = {};
  done_.clear();
  by_age_.clear();
  ranks_.clear();
  active_ranks_.clear();
  blocked_.clear();
  trees_ = {};
}

}  // namespace waggle::coord
