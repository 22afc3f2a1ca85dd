#include "coordinator/tasks/task_cancellation.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <ranges>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "coordinator/admission/access_control.h"
#include "features/claims/claim_record.h"
#include "features/tasks/limits.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

// A commit must fit in one frame.
constexpr std::size_t kCancellationBytes = std::size_t{256} << 10;
constexpr std::size_t kInheritedDependenciesMax = 1'000'000;

// An upper bound of the dependencies that "always" tasks inherit from these tasks, newest first.
std::size_t inherited_dependencies(const TaskQueue::Slots& slots,
                                   const std::vector<std::string>& cancelled) {
  std::map<std::string_view, std::size_t> reached;
  std::set<std::string_view> others;
  std::size_t total = 0;
  for (const std::string& id : cancelled | std::views::reverse) {
    std::size_t count = 0;
    for (const std::string& dependency : slots.at(id).waits_for) {
      const auto earlier = reached.find(dependency);
      if (earlier == reached.end()) others.insert(dependency);
      count += earlier != reached.end() ? earlier->second : 1;
    }
    reached[id] = std::min(count, others.size());
    total += reached[id] * static_cast<std::size_t>(std::ranges::count_if(
                               slots.at(id).waited_for_by,
                               [&](const auto& one) { return slots.at(one).task.always; }));
  }
  return total;
}

}  // namespace

Outcome TaskCancellation::cancel(const Session& session, const Entry& entry, const std::string& id,
                                 const Author& author) {
  if (!table_.active().contains(id) && !table_.has_open_tree(id))
    return access_.not_open(entry.key, id);
  if (auto denied = access_.check_owner(session, entry.key, table_.find(id).value()))
    return *std::move(denied);
  const std::set<std::string> tree = slots_of_tree(id);
  std::vector<std::string> dependents = dependents_of(tree);
  if (auto refusal = check_dependents(session, entry, tree, dependents)) return *std::move(refusal);
  ledger_.commit(cancel_tree(id, std::move(dependents), actor_of(session)), author);
  return ledger_.committed();
}

std::set<std::string> TaskCancellation::slots_of_tree(const std::string& id) {
  if (!queue_.contains(join_of(id))) return {id};
  std::set<std::string> slots;
  for (const TaskNode* member : table_.trees().find(id)->members()) {
    if (queue_.contains(join_of(member->id))) slots.insert(join_of(member->id));
    if (table_.active().contains(member->id)) slots.insert(member->id);
  }
  return slots;
}

std::vector<Change> TaskCancellation::cancel_tree(const std::string& id,
                                                  std::vector<std::string> dependents,
                                                  const AgentId& by) {
  std::vector<std::string> ids = std::move(dependents);
  if (queue_.contains(join_of(id))) {
    TaskNode& node = *table_.trees().find(id);
    node.cancelled = true;
    std::vector<std::string> descendants;
    for (const TaskNode* member : node.members()) {
      if (queue_.contains(member->id)) queue_.set_halted(member->id, true);
      if (member != &node && table_.active().contains(member->id))
        descendants.push_back(member->id);
    }
    ids.append_range(slice(std::move(descendants), by));
  }
  const bool is_done = !table_.active().contains(id);
  if (!is_done) ids.push_back(id);
  std::vector<Change> changes = cancel_all(ids, by);
  if (is_done) changes.push_back(table_.amend(id, [](Task& task) { task.tree_cancelled = true; }));
  return changes;
}

// A task that waits for a tree is cancelled with it, whoever has added that task.
std::optional<Outcome> TaskCancellation::check_dependents(
    const Session& session, const Entry& entry, const std::set<std::string>& tree,
    const std::vector<std::string>& dependents) const {
  std::vector<std::string> others = dependents;
  std::erase_if(others, [&](const std::string& other) {
    return std::ranges::any_of(table_.active().at(other).after_tree,
                               [&](const std::string& id) { return tree.contains(join_of(id)); });
  });
  if (!others.empty() && metadata_text(entry.metadata, kDependentsMetadata) != "true") {
    const auto shown = std::find_if(others.rbegin(), others.rend(), [&](const std::string& other) {
      return session.rights->allows(Act::kRead, task_key(other).value());
    });
    return ledger_.refusal(
        entry.key, Code::kConflict, Reason::kNone,
        fmt::format("other tasks depend on '{}'{}; cancel them first, or cancel it with its "
                    "dependents (task cancel --dependents)",
                    task_id_of(entry.key.value()),
                    shown == others.rend() ? "" : fmt::format(", including '{}'", *shown)));
  }
  std::size_t total_bytes = 0;
  for (const std::string& other : dependents)
    total_bytes += wire_size(task_key(other), *ledger_.find(task_key(other)));
  if (dependents.size() > limits::kCancelledDependents ||
      total_bytes > limits::kCancelledDependentsBytes)
    return ledger_.refusal(
        entry.key, Code::kRejected, Reason::kTooMany,
        fmt::format("at most {} dependents of {} bytes together can be cancelled at once; cancel "
                    "later parts of the chain first",
                    limits::kCancelledDependents, limits::kCancelledDependentsBytes));
  if (inherited_dependencies(queue_.slots(), dependents) > kInheritedDependenciesMax)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kTooMany,
                           fmt::format("the clean-ups of its dependents would have more than {} "
                                       "dependencies; cancel some of them first",
                                       kInheritedDependenciesMax));
  for (const std::string& other : others)
    if (auto denied = access_.check_owner(session, entry.key, table_.active().at(other)))
      return denied;
  return std::nullopt;
}

std::vector<Change> TaskCancellation::cancel_all(const std::vector<std::string>& ids,
                                                 const AgentId& by) {
  for (const std::string& id : ids | std::views::reverse) note_cancelled(table_.active().at(id));
  std::vector<Change> changes;
  std::size_t bytes = 0;
  for (const std::string& id : ids) {
    if (bytes >= kCancellationBytes || changes.size() >= Ledger::kChangesPerChunk / 2) {
      ledger_.commit_for_session(std::exchange(changes, {}));
      bytes = 0;
    }
    cancel_one(id, by, changes);
    bytes += attached_size(changes.back());
  }
  return changes;
}

std::vector<std::string> TaskCancellation::slice(std::vector<std::string> ids, const AgentId& by) {
  std::vector<std::string> first;
  std::size_t waiting = 0;
  for (std::string& id : ids | std::views::reverse) {
    if (queue_.slots().at(id).runs() || waiting++ < limits::kCancelledPerSlice) {
      first.push_back(std::move(id));
      continue;
    }
    if (waiting % limits::kCancelledPerSlice == 1) cancelling_.push_back({{}, by});
    cancelling_.back().ids.push_back(std::move(id));
  }
  return first;
}

void TaskCancellation::cancel_next_slice() {
  auto [ids, by] = std::move(cancelling_.front());
  cancelling_.pop_front();
  next_slice_at_ = step_.now() + Millis{1};
  std::erase_if(ids, [this](const std::string& id) {
    return !table_.active().contains(id) || !table_.is_in_cancelled_tree(id);
  });
  if (!ids.empty()) ledger_.commit(cancel_all(ids, by));
}

void TaskCancellation::resume_cancellation(std::vector<std::string> ids) {
  const AgentId by(kCoordinatorName);
  if (!ids.empty()) cancelling_.push_front({slice(std::move(ids), by), by});
}

std::vector<std::string> TaskCancellation::cancel_waiting(std::vector<std::string> ids,
                                                          const AgentId& by) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  std::erase_if(ids, [&](const std::string& id) {
    const TaskQueue::Slot& slot = queue_.slots().at(id);
    if (slot.held || !slot.waited_for_by.empty()) return true;
    bytes += wire_size(task_key(id), *ledger_.find(task_key(id)));
    return ++count > limits::kCancelledDependents || bytes > limits::kCancelledDependentsBytes;
  });
  if (!ids.empty()) ledger_.commit_for_session(cancel_all(ids, by));
  return ids;
}

void TaskCancellation::cancel_dependents_of(const std::vector<Key>& purged) {
  const std::set<Key> keys(purged.begin(), purged.end());
  const auto is_purged = [&](const std::string& id) { return keys.contains(task_key(id)); };
  std::vector<std::string> orphans;
  for (const auto& [id, task] : table_.active())
    if (!task.always && std::ranges::any_of(task.after, is_purged)) orphans.push_back(id);
  for (const std::string& id : orphans)
    if (table_.active().contains(id))
      ledger_.commit(cancel_tree(id, dependents_of(slots_of_tree(id)), AgentId(kCoordinatorName)));
}

Outcome TaskCancellation::purge(const Session& session, const Entry& entry, const std::string& id,
                                const Author& author) {
  const auto refused = [&](std::string_view why) {
    return ledger_.refusal(entry.key, Code::kConflict, Reason::kNone,
                           fmt::format("cannot purge the task '{}': {}", id, why));
  };
  if (table_.is_open(id)) return refused("it has not ended; cancel it first");
  if (const TaskNode* const node = table_.trees().find(id);
      node != nullptr && (node->parent != nullptr || !node->children.empty())) {
    if (queue_.contains(join_of(table_.trees().find(id)->root().id)))
      return refused("its tree has not ended; cancel that first");
    if (!node->children.empty())
      return refused("purge its children first; `waggle task tree` lists them");
  }
  if (table_.ended().is_pinned(id))
    return refused(
        "a task, a wait or its worker still needs it; let them end, or cancel its dependents");
  const RecordPtr current = ledger_.find(entry.key);
  const Revision version = current && current->live() ? current->version : Revision();
  if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
      expected != nullptr && expected->version != version)
    return refused(fmt::format("its version is {}", version.value()));

  std::vector<Change> changes;
  if (const auto dead = table_.active().find(id); dead != table_.active().end()) {
    if (auto denied = access_.check_owner(session, entry.key, dead->second))
      return *std::move(denied);
    cancel_one(id, actor_of(session), changes);
    changes.pop_back();  // the cancelled task's record
  }
  table_.ended().remove(id);
  changes.push_back(
      {retention_.forget(id).key, ledger_.system_record(std::nullopt, {{kPurged, "true"}})});
  ledger_.commit(std::move(changes), author);
  Outcome outcome = ledger_.committed();
  retention_.store_deleted();
  return outcome;
}

std::vector<std::string> TaskCancellation::dependents_of(const std::set<std::string>& ids) const {
  const TaskQueue::Slots& slots = queue_.slots();
  std::set<std::string_view> seen;
  std::vector<const TaskQueue::Slot*> found;
  for (const std::string& id : ids) found.push_back(&slots.at(id));
  for (std::size_t i = 0; i < found.size() && seen.size() <= limits::kCancelledDependents; ++i)
    for (const std::string& next : found[i]->waited_for_by)
      if (const TaskQueue::Slot& slot = slots.at(next);
          !slot.task.always && !is_join(next) && !ids.contains(next) && seen.insert(next).second)
        found.push_back(&slot);
  found.erase(found.begin(), found.begin() + std::ssize(ids));
  // A task was added after its dependencies.
  std::ranges::sort(found, std::greater(), [](const auto* slot) { return slot->task.added; });
  std::vector<std::string> dependents;
  dependents.reserve(found.size());
  for (const TaskQueue::Slot* slot : found) dependents.push_back(slot->task.id);
  return dependents;
}

// Its cancelled dependencies must have been noted before.
void TaskCancellation::note_cancelled(const Task& task) {
  constexpr std::size_t kInheritedMax = 16;
  EndedTasks::Cancelled noted{task.after, ready_at(step_.now(), timers_.stop_millis_left(task))};
  for (const std::string& id : task.after) {
    const EndedTasks::Cancelled* const earlier = table_.ended().find_cancelled(id);
    if (earlier != nullptr && earlier->awaited.size() <= kInheritedMax &&
        claims_.table().find(task_key(id).value()) == nullptr) {
      noted.awaited.insert(earlier->awaited.begin(), earlier->awaited.end());
      noted.stopped_at = std::max(noted.stopped_at, earlier->stopped_at);
    } else if (!table_.is_done(id)) {
      noted.awaited.insert(id);
    }
  }
  for (const std::string& id : task.after_tree) noted.awaited.insert(join_of(id));
  table_.ended().note_cancelled(task.id, std::move(noted));
}

void TaskCancellation::cancel_one(const std::string& id, const AgentId& by,
                                  std::vector<Change>& changes) {
  Task& task = table_.active().at(id);
  const std::string pattern = task_key(id).value();
  const Claim* const claim = claims_.table().find(pattern);
  const bool awaited =
      std::ranges::any_of(queue_.slots().at(id).waited_for_by, [this](const std::string& other) {
        return is_join(other) || table_.active().contains(other);
      });
  // Neither the next task of its group nor a clean-up may overlap with the cancelled work.
  const bool keeps_place = claim != nullptr && (!task.group.empty() || awaited);
  if (claim != nullptr) {
    attempts_.note_stop(task, *claim, "cancelled");
    changes.push_back(claims_.cancel(*claim, keeps_place));
  } else if (const RecordPtr checkpoint = ledger_.find(claim_key(pattern));
             checkpoint && checkpoint->live()) {
    changes.push_back({claim_key(pattern), ledger_.system_record(std::nullopt, {})});
  }
  const Instant deadline = timers_.deadline_of(id);
  for (const std::string& waiter : std::set(queue_.slots().at(id).waited_for_by))
    if (queue_.slots().at(waiter).task.always) table_.delay_clean_up(waiter, {id});
  attempts_.finish(id, TaskState::kCancelled, by, changes);
  if (!keeps_place) return queue_.finish(id, false);
  await_stop(id);
  if (deadline != Instant::never())
    timers_.set_deadline(id, deadline + Millis{limits::kTaskStopMillis});
}

void TaskCancellation::await_stop(const std::string& id) {
  stopping_.insert(id);
  table_.pin(id);
}

void TaskCancellation::on_stopped(const std::string& id) {
  if (stopping_.erase(id) == 0) return;
  timers_.set_deadline(id, Instant::never());
  queue_.finish(id, false);
  table_.unpin(id);
}

}  // namespace waggle::coord
