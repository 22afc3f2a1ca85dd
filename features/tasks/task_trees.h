#pragma once

// How the tasks that a swarm keeps descend from each other, and what each has spent together with
// its descendants. All of it is derived from their records. A task has a node only if it has a
// parent, a child or a budget, or if its tree has been awaited.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/hash.h"
#include "base/ids.h"
#include "crdt/amount.h"

namespace waggle {

struct Task;

struct TaskNode {
  std::string id;
  AgentId by;
  Revision added;
  TaskNode* parent = nullptr;
  std::map<Revision, TaskNode*> children{};  // by `added`
  std::optional<Amount> budget{};
  // These two include its descendants, also the deleted ones.
  Amount spent{};
  std::uint64_t tasks = 1;
  bool cancelled = false;  // which holds for its descendants too
  // Its last spawn, by which a second use of its name in one attempt is noticed. Not stored.
  FenceToken spawned_under{};
  Hash128 spawned_as{};

  // Only for a root:
  std::size_t keepers = 0;  // the joins and the waiting tasks that need all records of the tree
  std::int64_t last_end_wall_millis = 0;

  [[nodiscard]] bool is_over_budget() const { return budget && spent >= *budget; }
  [[nodiscard]] std::size_t depth() const { return parent != nullptr ? parent->depth() + 1 : 0; }
  [[nodiscard]] TaskNode& root() { return parent != nullptr ? parent->root() : *this; }
  // This node or its nearest ancestor that `accepts` takes, or null.
  [[nodiscard]] const TaskNode* nearest(const auto& accepts) const {
    const TaskNode* node = this;
    while (node != nullptr && !std::invoke(accepts, *node)) node = node->parent;
    return node;
  }
  [[nodiscard]] bool is_cancelled() const { return nearest(&TaskNode::cancelled) != nullptr; }
  [[nodiscard]] bool is_halted() const {
    return is_cancelled() || nearest(&TaskNode::is_over_budget) != nullptr;
  }
  // This node and its descendants. Each comes before its children.
  [[nodiscard]] std::vector<TaskNode*> members();
  // Returns the highest node whose budget this uses up, or null.
  TaskNode* charge(Amount amount);
};

class TaskTrees {
 public:
  [[nodiscard]] TaskNode* find(std::string_view id);
  [[nodiscard]] const TaskNode* find(std::string_view id) const;
  // True if `accepts` takes the Task, or the TaskNode of one of its ancestors.
  [[nodiscard]] bool is_or_descends_from(const auto& task, const auto& accepts) const {
    const TaskNode* const node = find(task.id);
    return accepts(task) || (node != nullptr && node->nearest(accepts) != nullptr);
  }
  // `parent` may be null. REQUIRES: the task has no node.
  TaskNode& add(const Task& task, TaskNode* parent);
  // Its ancestors go on counting it. REQUIRES: it has no children.
  void erase(const TaskNode& node);

 private:
  std::map<std::string, TaskNode, std::less<>> nodes_;
};

}  // namespace waggle
