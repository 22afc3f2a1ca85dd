#include "features/tasks/ended_tasks.h"

#include <utility>

namespace waggle {

void EndedTasks::add(Ended task) {
  bytes_ += task.bytes;
  kept_.push_back(std::move(task));
}

void EndedTasks::unpin(const std::string& id) {
  if (--pins_.at(id) > 0) return;
  pins_.erase(id);
  if (auto overdue = overdue_.extract(id)) {
    bytes_ += overdue.mapped().bytes;
    kept_.push_front(std::move(overdue.mapped()));
  }
}

std::vector<std::string> EndedTasks::take_due(std::int64_t ended_by, std::uint64_t bytes_max,
                                              std::size_t most) {
  std::vector<std::string> due;
  for (; !kept_.empty() && due.size() < most; kept_.pop_front()) {
    Ended& oldest = kept_.front();
    if (oldest.wall_millis > ended_by && bytes_ <= bytes_max) break;
    bytes_ -= oldest.bytes;
    if (pins_.contains(oldest.id)) {
      overdue_.emplace(oldest.id, oldest);
    } else {
      due.push_back(std::move(oldest.id));
    }
  }
  return due;
}

}  // namespace waggle
