// Grows trees of tasks, and follows their budgets.

#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "coordinator/tasks/task_writes.h"
#include "features/tasks/limits.h"

namespace waggle::coord {

Outcome TaskWrites::spawn(const Session& session, const Mutation& mutation, Task child,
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
  if (auto denied = access_.check_holder(session, entry.key, child.parent, token))
    return *std::move(denied);
  TaskNode& parent = *table_.node_of(child.parent);
  const Hash128 given = hash128(std::get<PutOp>(entry.op).bytes);
  if (TaskNode* const same = table_.trees().find(child.id);
      same != nullptr && same->parent == &parent) {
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
  table_.open_join(parent);
  std::set<std::string> awaited = table_.with_inherited(child.after);
  for (const std::string& id : child.after_tree) awaited.insert(join_of(id));
  if (const std::string* cycle = queue_.waiter_among(awaited, join_of(parent.id)))
    return refused(Code::kRejected,
                   fmt::format("the task could never start, because '{}' would wait for it; to run "
                               "after its siblings, name those",
                               task_of_slot(*cycle)));

  queue_.set_in_tree(parent.id);
  const Task& from = table_.active().at(parent.id);
  child.fair = from.fair;
  if (!has_priority) child.priority = from.priority;
  if (child.traceparent.empty()) child.traceparent = from.traceparent;
  if (table_.is_done(child.id) && table_.trees().find(child.id) == nullptr &&
      table_.find(child.id).value().title == kMarkedTaskTitle)
    return adopt(child, parent, author);
  const std::string id = child.id;
  Outcome outcome = add(&session, entry, std::move(child), token, &author);
  if (outcome.code != Code::kCommitted) return outcome;
  table_.trees().find(id)->spawned_under = token;
  table_.trees().find(id)->spawned_as = given;
  return outcome;
}

Outcome TaskWrites::adopt(const Task& child, TaskNode& parent, const Author& author) {
  Change adopted = table_.amend(child.id, [&](Task& task) {
    table_.note_deleted(task.id);
    task.added = ledger_.head().next();
    table_.note_kept(task);
    task.title = child.title;
    task.parent = parent.id;
    table_.join_tree(task);
  });
  ledger_.commit({std::move(adopted)}, author);
  return ledger_.committed();
}

Outcome TaskWrites::charge(const Session& session, const Mutation& mutation, const std::string& id,
                           const TaskReport& report, const Author& author) {
  const Key& key = mutation.entries.front().key;
  std::optional<Task> task = table_.find(id);
  if (!task) return access_.not_open(key, id);
  const FenceToken token = mutation.attempt.task == id ? mutation.attempt.token : mutation.fence;
  if (auto denied = access_.check_worker(session, *task, token)) return *std::move(denied);
  if (report.amount == 0 || (report.number > 0 && report.number <= task->charges[token]))
    return ledger_.unchanged();
  TaskNode* const node = table_.trees().find(id);
  if (!((node != nullptr ? node->root().spent : task->cost) + report.amount).fits_signed())
    return ledger_.refusal(key, Code::kRejected, Reason::kTooLarge,
                           "the total that has been spent would be too large");
  Change charged = table_.amend(id, [&](Task& stored) {
    stored.cost += report.amount;
    if (report.number > 0) stored.charges[token] = report.number;
    if (stored.charges.size() > limits::kChargingAttempts)
      stored.charges.erase(stored.charges.begin());
  });
  ledger_.commit({std::move(charged)}, author);
  if (TaskNode* const used_up = node != nullptr ? node->charge(report.amount) : nullptr)
    table_.update_halts(*used_up);
  return ledger_.committed();
}

Outcome TaskWrites::set_budget(const Session& session, const std::string& id, Amount budget,
                               const Author& author) {
  const Key key = task_key(id);
  if (!table_.active().contains(id) && !table_.has_open_tree(id)) return access_.not_open(key, id);
  if (auto denied = access_.check_owner(session, key, table_.find(id).value(), "change"))
    return *std::move(denied);
  TaskNode& node = *table_.node_of(id);
  const bool was_over = node.is_over_budget();
  node.budget = budget;
  ledger_.commit({table_.amend(id, [&](Task& task) { task.budget = budget; })}, author);
  if (node.is_over_budget() != was_over) table_.update_halts(node);
  Outcome outcome = ledger_.committed();
  if (node.is_over_budget())
    outcome.text =
        fmt::format("'{}' has spent {}, so it starts no further task", id, to_text(node.spent));
  return outcome;
}

}  // namespace waggle::coord
