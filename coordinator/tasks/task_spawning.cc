// Grows trees of tasks, follows their budgets, and keeps their records until they have ended.

#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "coordinator/tasks/task_service.h"
#include "features/tasks/limits.h"

namespace waggle::coord {

Outcome TaskService::spawn(const Session& session, const Mutation& mutation, Task child,
                           bool has_priority, const Author& author) {
  const Entry& entry = mutation.entries.front();
  const auto refused = [&](Code code, std::string text) {
    return ledger_.refusal(entry.key, code, Reason::kInvalid, std::move(text));
  };
  if (mutation.attempt.task != child.parent)
    return refused(
        Code::kRejected,
        fmt::format("only the work on '{}' can spawn its children; give its token", child.parent));
  const FenceToken token = mutation.attempt.token;
  if (auto denied = check_holder(session, entry.key, child.parent, token))
    return *std::move(denied);
  TaskNode& parent = *node_of(child.parent);
  const Hash128 given = hash128(std::get<PutOp>(entry.op).bytes);
  if (TaskNode* const same = trees_.find(child.id); same != nullptr && same->parent == &parent) {
    if (same->spawned_under == token && same->spawned_as != given)
      return refused(Code::kConflict, fmt::format("this attempt has already spawned another task "
                                                  "as '{}'; give each child its own name",
                                                  child.id));
    same->spawned_under = token;
    same->spawned_as = given;
    return ledger_.unchanged();
  }
  if (parent.depth() >= limits::kTreeDepth)
    return refused(Code::kRejected,
                   fmt::format("a tree has at most {} levels below its root; add a task that "
                               "continues the work instead of spawning it",
                               limits::kTreeDepth));
  open_join(parent);
  std::set<std::string> awaited = with_inherited(child.after);
  for (const std::string& id : child.after_tree) awaited.insert(join_of(id));
  if (const std::string* cycle = queue_.waiter_among(awaited, join_of(parent.id)))
    return refused(Code::kRejected,
                   fmt::format("the task could never start, because '{}' would wait for it; to run "
                               "after its siblings, name those",
                               task_of_slot(*cycle)));

  queue_.set_in_tree(parent.id);
  const Task& from = active_.at(parent.id);
  child.fair = from.fair;
  if (!has_priority) child.priority = from.priority;
  if (child.traceparent.empty()) child.traceparent = from.traceparent;
  if (done_.contains(child.id) && trees_.find(child.id) == nullptr &&
      find(child.id).value().title == kMarkedTaskTitle)
    return adopt(child, parent, author);
  const std::string id = child.id;
  Outcome outcome = add(&session, entry, std::move(child), token, &author);
  if (outcome.code != Code::kCommitted) return outcome;
  trees_.find(id)->spawned_under = token;
  trees_.find(id)->spawned_as = given;
  return outcome;
}

Outcome TaskService::adopt(const Task& child, TaskNode& parent, const Author& author) {
  Change adopted = amend(child.id, [&](Task& task) {
    by_age_.erase(std::exchange(task.added, ledger_.head().next()));
    by_age_.emplace(task.added, task.id);
    task.title = child.title;
    task.parent = parent.id;
    join_tree(task);
  });
  ledger_.commit({std::move(adopted)}, author);
  return ledger_.committed();
}

std::optional<Outcome> TaskService::check_worker(const Session& session, const Task& task,
                                                 FenceToken token) const {
  const Key key = task_key(task.id);
  const Claim* const claim = claims_.table().find(key.value());
  if (claim != nullptr && claim->token == token && !claim->stopping)
    return check_holder(session, key, task.id, token);
  if (token && session.rights->covers(Act::kClaim, key.value())) return std::nullopt;
  return check_owner(session, key, task, "change");
}

Outcome TaskService::charge(const Session& session, const Mutation& mutation, const std::string& id,
                            const TaskReport& report, const Author& author) {
  const Key& key = mutation.entries.front().key;
  std::optional<Task> task = find(id);
  if (!task) return not_open(key, id);
  const FenceToken token = mutation.attempt.task == id ? mutation.attempt.token : mutation.fence;
  if (auto denied = check_worker(session, *task, token)) return *std::move(denied);
  if (report.amount == 0 || (report.number > 0 && report.number <= task->charges[token]))
    return ledger_.unchanged();
  TaskNode* const node = trees_.find(id);
  if (!((node != nullptr ? node->root().spent : task->cost) + report.amount).fits_signed())
    return ledger_.refusal(key, Code::kRejected, Reason::kTooLarge,
                           "the total that has been spent would be too large");
  Change charged = amend(id, [&](Task& stored) {
    stored.cost += report.amount;
    if (report.number > 0) stored.charges[token] = report.number;
    if (stored.charges.size() > limits::kChargingAttempts)
      stored.charges.erase(stored.charges.begin());
  });
  ledger_.commit({std::move(charged)}, author);
  if (TaskNode* const used_up = node != nullptr ? node->charge(report.amount) : nullptr)
    update_halts(*used_up);
  return ledger_.committed();
}

Outcome TaskService::set_budget(const Session& session, const std::string& id, Amount budget,
                                const Author& author) {
  const Key key = task_key(id);
  if (!active_.contains(id) && !has_open_tree(id)) return not_open(key, id);
  if (auto denied = check_owner(session, key, find(id).value(), "change"))
    return *std::move(denied);
  TaskNode& node = *node_of(id);
  const bool was_over = node.is_over_budget();
  node.budget = budget;
  ledger_.commit({amend(id, [&](Task& task) { task.budget = budget; })}, author);
  if (node.is_over_budget() != was_over) update_halts(node);
  Outcome outcome = ledger_.committed();
  if (node.is_over_budget())
    outcome.text =
        fmt::format("'{}' has spent {}, so it starts no further task", id, to_text(node.spent));
  serve_waiters();
  return outcome;
}

void TaskService::update_halts(TaskNode& node) {
  for (const TaskNode* member : node.members())
    if (queue_.contains(member->id)) queue_.set_halted(member->id, member->is_halted());
}

bool TaskService::is_in_cancelled_tree(const std::string& id) const {
  const TaskNode* const node = trees_.find(id);
  return node != nullptr && node->is_cancelled();
}

bool TaskService::has_open_tree(const std::string& id) const {
  return queue_.contains(join_of(id)) && !is_in_cancelled_tree(id);
}

bool TaskService::runs_within(FenceToken token, const std::string& id) const {
  const Claim* const claim = claims_.table().of_token(token);
  if (claim == nullptr || claim->stopping || !is_task_key(claim->pattern)) return false;
  const auto task = active_.find(task_id_of(claim->pattern));
  return task != active_.end() &&
         trees_.is_or_descends_from(task->second, [&](const auto& one) { return one.id == id; });
}

std::string TaskService::awaited_slot(const std::string& id, bool tree) const {
  return tree && queue_.contains(join_of(id)) ? join_of(id) : id;
}

// A child pins its parent, so that the parent's id is not reused before the child is deleted.
void TaskService::join_tree(Task& task) {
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

TaskNode* TaskService::node_of(const std::string& id) {
  if (TaskNode* const node = trees_.find(id)) return node;
  const std::optional<Task> task = find(id);
  return task ? &trees_.add(*task, nullptr) : nullptr;
}

void TaskService::open_join(TaskNode& node) {
  if (queue_.contains(join_of(node.id))) return;
  if (node.parent != nullptr) open_join(*node.parent);
  queue_.add_join(node.id, node.parent != nullptr ? node.parent->id : "", node.added);
  keep_tree(node);
}

void TaskService::keep_tree(TaskNode& node) {
  TaskNode& root = node.root();
  if (root.keepers++ > 0) return;
  for (const TaskNode* member : root.members()) pin(member->id);
}

// The time for which its tasks are kept counts from the end of the last one.
void TaskService::release_tree(TaskNode& node) {
  TaskNode& root = node.root();
  if (--root.keepers > 0) return;
  for (const TaskNode* member : root.members()) {
    ended_.postpone(member->id, root.last_end_wall_millis);
    unpin(member->id);
  }
}

std::vector<std::string> TaskService::take_changed() {
  std::vector<std::string> changed = queue_.take_ended_trees();
  for (const std::string& id : changed) release_tree(*trees_.find(id));
  for (const std::string& id : std::exchange(blocked_, {})) changed.emplace_back(task_of_slot(id));
  return changed;
}

void TaskService::store_deleted() {
  ledger_.commit_in_chunks(std::exchange(deleted_, {}), [this](const auto& deleted) {
    return std::optional(amend(deleted.first, [&](Task& parent) {
      parent.deleted_tasks += deleted.second.first;
      parent.deleted_cost += deleted.second.second;
    }));
  });
}

}  // namespace waggle::coord
