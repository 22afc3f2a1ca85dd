#include "features/tasks/task_trees.h"

#include <algorithm>

#include "base/check.h"
#include "features/tasks/task.h"

namespace waggle {

std::vector<TaskNode*> TaskNode::members() {
  std::vector<TaskNode*> all{this};
  for (std::size_t next = 0; next < all.size(); ++next)
    for (const auto& [revision, child] : all[next]->children) all.push_back(child);
  return all;
}

TaskNode* TaskNode::charge(Amount amount) {
  TaskNode* used_up = nullptr;
  for (TaskNode* node = this; node != nullptr; node = node->parent) {
    const bool was_over = node->is_over_budget();
    node->spent += amount;
    if (!was_over && node->is_over_budget()) used_up = node;
  }
  return used_up;
}

TaskNode* TaskTrees::find(std::string_view id) {
  const auto found = nodes_.find(id);
  return found != nodes_.end() ? &found->second : nullptr;
}

const TaskNode* TaskTrees::find(std::string_view id) const {
  const auto found = nodes_.find(id);
  return found != nodes_.end() ? &found->second : nullptr;
}

TaskNode& TaskTrees::add(const Task& task, TaskNode* parent) {
  const auto [at, is_new] = nodes_.try_emplace(task.id, task.id, task.by, task.added, parent);
  WAGGLE_CHECK(is_new);
  TaskNode& node = at->second;
  node.budget = task.budget;
  node.cancelled = task.state == TaskState::kCancelled || task.tree_cancelled;
  node.tasks = 0;
  for (TaskNode* above = &node; above != nullptr; above = above->parent)
    above->tasks += task.deleted_tasks + 1;
  node.charge(task.cost + task.deleted_cost);
  if (parent != nullptr) parent->children.emplace(task.added, &node);
  std::int64_t& last_end = node.root().last_end_wall_millis;
  last_end = std::max(last_end, task.ended_wall_millis);
  return node;
}

void TaskTrees::erase(const TaskNode& node) {
  WAGGLE_CHECK(node.children.empty());
  if (node.parent != nullptr) node.parent->children.erase(node.added);
  nodes_.erase(nodes_.find(node.id));
}

}  // namespace waggle
