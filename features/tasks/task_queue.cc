#include "features/tasks/task_queue.h"

#include <algorithm>

#include "base/check.h"
#include "base/glob.h"
#include "features/tasks/limits.h"

namespace waggle {
namespace {

void note_stop(TaskQueue::Slot& slot, Instant stopped_at) {
  slot.stopped_at = std::max(slot.stopped_at, stopped_at);
  if (slot.task.always) slot.not_before = std::max(slot.not_before, stopped_at);
}

void count_dependency(TaskQueue::Slot& slot, const TaskQueue::Slot& dependency) {
  if (dependency.stuck()) ++slot.blockers;
  if (!dependency.settled()) return;
  ++slot.settled_blockers;
  note_stop(slot, dependency.stopped_at);
}

void discount_dependency(TaskQueue::Slot& slot, const TaskQueue::Slot& dependency) {
  if (dependency.counted_stuck) --slot.blockers;
  if (dependency.counted_settled) --slot.settled_blockers;
}

void add_dependency(TaskQueue::Slot& slot, TaskQueue::Slot& dependency) {
  if (slot.waits_for.insert(dependency.task.id).second) count_dependency(slot, dependency);
  dependency.waited_for_by.insert(slot.task.id);
}

}  // namespace

TaskQueue::Place TaskQueue::place_of(const Slot& slot) {
  return {-std::int64_t{slot.task.priority}, slot.task.added, slot.task.id};
}

void TaskQueue::place(const Slot& slot) {
  if (slot.held || slot.waits()) return;
  if (slot.not_before > Instant{0}) {
    later_.emplace(slot.not_before, slot.task.id);
  } else {
    for (Ready* ready : {&ready_, &fresh_}) (*ready)[kind_of(slot)].insert(place_of(slot));
  }
}

void TaskQueue::displace(const Slot& slot) {
  later_.erase({slot.not_before, slot.task.id});
  for (Ready* ready : {&ready_, &fresh_}) {
    const auto same = ready->find(kind_of(slot));
    if (same == ready->end()) continue;
    same->second.erase(place_of(slot));
    if (same->second.places().empty()) ready->erase(same);
  }
}

void TaskQueue::join_group(const Slot& slot) {
  if (slot.task.group.empty() || slot.aside) return;
  Group& group = groups_[slot.task.group];
  group.limits.insert(slot.task.concurrency);
  if (slot.held) ++group.held;
}

void TaskQueue::leave_group(const Slot& slot) {
  if (slot.task.group.empty() || slot.aside) return;
  const auto found = groups_.find(slot.task.group);
  Group& group = found->second;
  if (group.full()) group_opened_ = true;
  group.limits.erase(group.limits.find(slot.task.concurrency));
  if (slot.held) --group.held;
  if (group.limits.empty()) groups_.erase(found);
}

bool TaskQueue::has_room_for_group(const std::string& group) const {
  return group.empty() || groups_.size() < limits::kTaskGroups || groups_.contains(group);
}

bool TaskQueue::may_start(const Kind& kind, const std::set<std::string>& can) const {
  return std::ranges::includes(can, kind.first) &&
         (kind.second.empty() || !groups_.at(kind.second).full());
}

void TaskQueue::add(QueuedTask task, Instant not_before) {
  const std::string id = task.id;
  WAGGLE_CHECK(!tasks_.contains(id));
  Slot slot{std::move(task), not_before, false, {}, {}};
  for (const std::string& other : slot.task.after)
    if (const auto found = tasks_.find(other); found != tasks_.end())
      add_dependency(slot, found->second);
  spread_stuck(slot);
  join_group(slot);
  place(tasks_.emplace(id, std::move(slot)).first->second);
}

void TaskQueue::hold(std::string_view id) {
  const auto found = tasks_.find(id);
  WAGGLE_CHECK(found != tasks_.end());
  displace(found->second);
  leave_group(found->second);
  found->second.held = true;
  join_group(found->second);
}

std::vector<std::string> TaskQueue::spread_stuck(Slot& from) {
  std::vector<std::string> changed;
  for (std::vector<Slot*> stack{&from}; !stack.empty();) {
    Slot& slot = *stack.back();
    stack.pop_back();
    if (slot.stuck() == slot.counted_stuck && slot.settled() == slot.counted_settled) continue;
    if (slot.stuck() != slot.counted_stuck && &slot != &from) changed.push_back(slot.task.id);
    for (const std::string& id : slot.waited_for_by) {
      Slot& next = tasks_.find(id)->second;
      if (!next.waits()) displace(next);
      discount_dependency(next, slot);
      count_dependency(next, slot);
      place(next);
      stack.push_back(&next);
    }
    slot.counted_stuck = slot.stuck();
    slot.counted_settled = slot.settled();
  }
  return changed;
}

std::vector<std::string> TaskQueue::set_aside(std::string_view id, Instant stopped_at) {
  const auto found = tasks_.find(id);
  WAGGLE_CHECK(found != tasks_.end());
  displace(found->second);
  leave_group(found->second);
  found->second.held = found->second.aside = true;
  found->second.stopped_at = stopped_at;
  return spread_stuck(found->second);
}

void TaskQueue::wait_for_stop(const std::string& waiter, const std::string& id,
                              Instant stopped_at) {
  Slot& slot = tasks_.at(waiter);
  displace(slot);
  note_stop(slot, stopped_at);
  // A newer task has only reused the id.
  if (const auto work = tasks_.find(id);
      work != tasks_.end() && work->second.task.added < slot.task.added)
    add_dependency(slot, work->second);
  place(slot);
}

void TaskQueue::give_back(std::string_view id, Instant not_before) {
  const auto found = tasks_.find(id);
  WAGGLE_CHECK(found != tasks_.end() && found->second.held);
  leave_group(found->second);
  found->second.held = found->second.aside = false;
  spread_stuck(found->second);
  join_group(found->second);
  found->second.not_before = not_before;
  place(found->second);
}

void TaskQueue::finish(std::string_view id, bool done) {
  const auto found = tasks_.find(id);
  WAGGLE_CHECK(found != tasks_.end());
  const Slot slot = std::move(found->second);
  displace(slot);
  leave_group(slot);
  tasks_.erase(found);
  for (const std::string& other : slot.waits_for)
    if (const auto one = tasks_.find(other); one != tasks_.end())
      one->second.waited_for_by.erase(slot.task.id);
  for (const std::string& other : slot.waited_for_by) {
    Slot& next = tasks_.find(other)->second;
    WAGGLE_CHECK(done || next.task.always, "what comes after it would wait for ever");
    discount_dependency(next, slot);
    next.waits_for.erase(slot.task.id);
    place(next);
    spread_stuck(next);
  }
}

void TaskQueue::promote(Instant now) {
  while (!later_.empty() && later_.begin()->first <= now) {
    Slot& slot = tasks_.find(later_.begin()->second)->second;
    later_.erase(later_.begin());
    slot.not_before = Instant{0};
    place(slot);
  }
}

void TaskQueue::reschedule(const std::function<Instant(const std::string&, Instant)>& moved) {
  later_.clear();
  for (auto& [id, slot] : tasks_) {
    if (slot.held || slot.not_before == Instant{0}) continue;
    slot.not_before = std::max(moved(id, slot.not_before), slot.stopped_at);
    place(slot);
  }
}

std::optional<std::string> TaskQueue::next(std::string_view pattern,
                                           const std::set<std::string>& can, Instant now) {
  promote(now);
  if (!is_task_key(pattern) || !is_plain_key(pattern)) return best_of(ready_, pattern, can);
  // Claiming a task by its id must not cost a pass over the queue.
  const auto found = tasks_.find(pattern.substr(kTaskKeys.size()));
  if (found == tasks_.end()) return std::nullopt;
  const auto same = ready_.find(kind_of(found->second));
  const bool ready =
      same != ready_.end() && same->second.places().contains(place_of(found->second));
  return ready && may_start(same->first, can) ? std::optional(found->first) : std::nullopt;
}

std::optional<std::string> TaskQueue::best_of(Ready& ready, std::string_view pattern,
                                              const std::set<std::string>& can) const {
  const std::string_view ids = pattern.substr(std::min(pattern.size(), kTaskKeys.size()));
  const Place* best = nullptr;
  for (auto& [kind, tasks] : ready) {
    if (!may_start(kind, can)) continue;
    const Place* first = tasks.first_match(ids);
    if (first != nullptr && (best == nullptr || *first < *best)) best = first;
  }
  return best != nullptr ? std::optional(best->id) : std::nullopt;
}

std::optional<std::pair<WaitingClaim, std::string>> TaskQueue::next_in_line(Instant now) {
  promote(now);
  if (fresh_.empty() && !group_opened_) return std::nullopt;
  std::optional<std::string> id;
  // Many workers of one kind wait for the same.
  std::set<std::pair<std::string_view, const std::set<std::string>&>> in_vain;
  std::optional<WaitingClaim> turn =
      line_.take_first(now, [&](const ClaimLine::Place& place, const auto& there) {
        (void)there;  // each takes a task of its own
        const WaitingClaim& one = place.waiting;
        if (in_vain.contains({one.wanted.pattern, one.can})) return false;
        id = best_of(group_opened_ ? ready_ : fresh_, one.wanted.pattern, one.can);
        if (!id) in_vain.emplace(one.wanted.pattern, one.can);
        return id.has_value();
      });
  if (!turn) {
    fresh_.clear();
    group_opened_ = false;
    return std::nullopt;
  }
  return std::pair(*std::move(turn), *std::move(id));
}

Instant TaskQueue::next_wake() const {
  const Instant later =
      later_.empty() || line_.size() == 0 ? Instant::never() : later_.begin()->first;
  return std::min(later, line_.next_wake());
}

void TaskQueue::check_invariants() const {
  std::size_t placed = later_.size();
  for (const auto& [needs, tasks] : ready_) {
    WAGGLE_CHECK(!tasks.places().empty());
    placed += tasks.places().size();
  }
  std::size_t open = 0;
  for (const auto& [id, slot] : tasks_) {
    WAGGLE_CHECK(slot.task.id == id);
    if (!slot.held && !slot.waits()) {
      ++open;
      const auto same = ready_.find(kind_of(slot));
      WAGGLE_CHECK(later_.contains({slot.not_before, id}) !=
                   (same != ready_.end() && same->second.places().contains(place_of(slot))));
    }
    for (const std::string& other : slot.waits_for)
      WAGGLE_CHECK(tasks_.contains(other) && tasks_.find(other)->second.waited_for_by.contains(id));
    const auto is_stuck = [&](const std::string& other) { return tasks_.at(other).stuck(); };
    WAGGLE_CHECK(std::cmp_equal(slot.blockers, std::ranges::count_if(slot.waits_for, is_stuck)));
    const auto is_settled = [&](const std::string& other) { return tasks_.at(other).settled(); };
    WAGGLE_CHECK(
        std::cmp_equal(slot.settled_blockers, std::ranges::count_if(slot.waits_for, is_settled)));
    for (const std::string& other : slot.waited_for_by)
      WAGGLE_CHECK(tasks_.contains(other) && tasks_.find(other)->second.waits_for.contains(id));
  }
  WAGGLE_CHECK(placed == open);
  std::map<std::string, std::size_t> held;
  for (const auto& [id, slot] : tasks_)
    if (!slot.task.group.empty() && !slot.aside) held[slot.task.group] += slot.held ? 1 : 0;
  WAGGLE_CHECK(held.size() == groups_.size());
  for (const auto& [name, group] : groups_) WAGGLE_CHECK(held.at(name) == group.held);
  for (const auto& [needs, tasks] : fresh_)
    WAGGLE_CHECK(ready_.contains(needs) &&
                 std::ranges::includes(ready_.at(needs).places(), tasks.places()));
}

}  // namespace waggle
