#include "features/tasks/ended_tasks.h"

#include <algorithm>
#include <utility>

namespace waggle {

void EndedTasks::add(Ended task) {
  if (task.unread)
    unread_.emplace(task.wall_millis, std::move(task));
  else
    keep(std::move(task));
}

void EndedTasks::keep(Ended task) {
  bytes_ += task.bytes;
  kept_.emplace(task.wall_millis, std::move(task));
}

void EndedTasks::note_read(const std::string& id, std::int64_t ended_at, std::int64_t wall_millis) {
  const auto [first, last] = unread_.equal_range(ended_at);
  const auto task = std::find_if(first, last, [&](const auto& one) { return one.second.id == id; });
  if (task != last) sent_.emplace(wall_millis, std::move(unread_.extract(task).mapped()));
}

void EndedTasks::confirm_reads(std::int64_t sent_by) {
  while (!sent_.empty() && sent_.begin()->first <= sent_by)
    keep(std::move(sent_.extract(sent_.begin()).mapped()));
}

void EndedTasks::remove(const std::string& id) {
  for (ByTime* tasks : {&kept_, &unread_, &sent_}) {
    const auto task =
        std::ranges::find_if(*tasks, [&](const auto& one) { return one.second.id == id; });
    if (task == tasks->end()) continue;
    if (tasks == &kept_) bytes_ -= task->second.bytes;
    tasks->erase(task);
    return forget(id);
  }
}

void EndedTasks::note_cancelled(const std::string& id, Cancelled task) {
  if (pins_.contains(id))
    for (const std::string& dependency : task.after) pin(dependency);
  for (const std::string& dependency : task.after) edges_.emplace(dependency, id);
  cancelled_.emplace(id, std::move(task));
}

// The id can now be reused, and the new task is nobody's dependency.
void EndedTasks::forget(const std::string& id) {
  if (const auto task = cancelled_.extract(id))
    for (const std::string& dependency : task.mapped().after) edges_.erase({dependency, id});
  for (auto edge = edges_.lower_bound({id, {}}); edge != edges_.end() && edge->first == id;
       edge = edges_.erase(edge)) {
    cancelled_.at(edge->second).after.erase(id);
    cancelled_.at(edge->second).awaited.erase(id);
  }
}

const EndedTasks::Cancelled* EndedTasks::find_cancelled(const std::string& id) const {
  const auto found = cancelled_.find(id);
  return found != cancelled_.end() ? &found->second : nullptr;
}

void EndedTasks::push_dependencies(const std::string& id, std::deque<std::string>& ids) const {
  if (const Cancelled* task = find_cancelled(id))
    ids.insert(ids.end(), task->after.begin(), task->after.end());
}

void EndedTasks::pin(const std::string& id) {
  for (std::deque ids{id}; !ids.empty(); ids.pop_front())
    if (++pins_[ids.front()] == 1) push_dependencies(ids.front(), ids);
}

void EndedTasks::unpin(const std::string& id) {
  for (std::deque ids{id}; !ids.empty(); ids.pop_front()) {
    if (--pins_.at(ids.front()) > 0) continue;
    pins_.erase(ids.front());
    push_dependencies(ids.front(), ids);
    if (auto overdue = overdue_.extract(ids.front())) keep(std::move(overdue.mapped()));
  }
}

std::vector<std::string> EndedTasks::take_due(std::int64_t ended_by, std::uint64_t bytes_max,
                                              std::size_t most) {
  std::vector<std::string> due;
  for (std::size_t left = most; left > 0 && !unread_.empty() && unread_.begin()->first <= ended_by;
       --left)
    keep(std::move(unread_.extract(unread_.begin()).mapped()));
  for (; !kept_.empty() && due.size() < most; kept_.erase(kept_.begin())) {
    Ended& oldest = kept_.begin()->second;
    if (oldest.wall_millis > ended_by && bytes_ <= bytes_max) break;
    bytes_ -= oldest.bytes;
    if (pins_.contains(oldest.id)) {
      overdue_.emplace(oldest.id, oldest);
    } else {
      forget(oldest.id);
      due.push_back(std::move(oldest.id));
    }
  }
  return due;
}

}  // namespace waggle
