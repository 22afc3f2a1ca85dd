#include "features/tasks/ended_tasks.h"

#include <utility>

namespace waggle {

void EndedTasks::add(Ended task) {
  const List list = task.unread ? kUnread : kKept;
  const std::int64_t ended_at = task.wall_millis;
  put(list, ended_at, std::move(task));
}

void EndedTasks::put(List list, std::int64_t wall_millis, Ended task) {
  if (list == kKept) bytes_ += task.bytes;
  const auto at = lists_.at(list).emplace(wall_millis, std::move(task));
  places_.insert_or_assign(at->second.id, Place{list, at});
}

EndedTasks::Ended EndedTasks::take(const std::string& id) {
  const Place place = places_.extract(id).mapped();
  if (place.list == kKept) bytes_ -= place.at->second.bytes;
  return std::move(lists_.at(place.list).extract(place.at).mapped());
}

bool EndedTasks::is_in(List list, const std::string& id) const {
  const auto found = places_.find(id);
  return found != places_.end() && found->second.list == list;
}

void EndedTasks::note_read(const std::string& id, std::int64_t wall_millis) {
  if (is_in(kUnread, id)) put(kSent, wall_millis, take(id));
}

void EndedTasks::postpone(const std::string& id, std::int64_t wall_millis) {
  const auto found = places_.find(id);
  if (found == places_.end() || found->second.at->second.wall_millis >= wall_millis) return;
  found->second.at->second.wall_millis = wall_millis;
  if (found->second.list != kSent) add(take(id));
}

void EndedTasks::confirm_reads(std::int64_t sent_by) {
  for (ByTime& sent = lists_[kSent]; !sent.empty() && sent.begin()->first <= sent_by;) {
    Ended task = take(sent.begin()->second.id);
    task.unread = false;
    add(std::move(task));
  }
}

void EndedTasks::remove(const std::string& id) {
  if (!places_.contains(id)) return;
  take(id);
  forget(id);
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
    if (is_in(kOverdue, ids.front())) add(take(ids.front()));
  }
}

std::vector<std::string> EndedTasks::take_due(std::int64_t ended_by, std::uint64_t bytes_max,
                                              std::size_t most) {
  std::vector<std::string> due;
  const auto take_oldest = [&](List list) {
    Ended oldest = take(lists_.at(list).begin()->second.id);
    if (const std::int64_t ended_at = oldest.wall_millis; pins_.contains(oldest.id))
      return put(kOverdue, ended_at, std::move(oldest));
    forget(oldest.id);
    due.push_back(std::move(oldest.id));
  };
  const ByTime& unread = lists_[kUnread];
  while (!unread.empty() && due.size() < most && unread.begin()->first <= ended_by)
    take_oldest(kUnread);
  const ByTime& kept = lists_[kKept];
  while (!kept.empty() && due.size() < most &&
         (kept.begin()->first <= ended_by || bytes_ > bytes_max))
    take_oldest(kKept);
  return due;
}

}  // namespace waggle
