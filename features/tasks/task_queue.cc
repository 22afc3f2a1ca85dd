#include "features/tasks/task_queue.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "base/check.h"
#include "base/glob.h"
#include "features/tasks/limits.h"

namespace waggle {
namespace {

constexpr WaitingWorkers::Ticket kNoWorker = WaitingWorkers::kNobody;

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

TaskQueue::Limit TaskQueue::Group::concurrency() const {
  if (settings.concurrency > 0) return {settings.concurrency, {}};
  return limits.empty() ? Limit{limits::kAnyConcurrency, {}} : *limits.begin();
}

std::map<std::int64_t, TaskQueue::Limit> TaskQueue::Group::rates_in_force() const {
  std::map<std::int64_t, Limit> found;
  for (const Rate rate : settings.rates) found[rate.window_millis].count = rate.starts;
  if (found.empty())
    for (const auto& [window, stated] : rates) found[window] = *stated.begin();
  return found;
}

Rate TaskQueue::Group::slowest_stated_rate() const {
  Rate slowest;
  for (const auto& [window, stated] : rates)
    if (const std::uint64_t starts = stated.begin()->count;
        starts * slowest.window_millis <= std::uint64_t{slowest.starts} * window)
      slowest = {stated.begin()->count, window};
  return slowest;
}

std::string_view TaskQueue::Group::state(Instant now) const {
  if (held_back(now)) return settings.is_paused(now) ? "paused" : "throttled";
  return full() ? "full" : "open";
}

std::vector<std::string> TaskQueue::Group::rate_texts() const {
  std::vector<std::string> texts;
  for (const auto& [window, limit] : rates_in_force())
    texts.push_back(to_text(Rate{limit.count, window}));
  return texts;
}

TaskQueue::Place TaskQueue::place_of(const Slot& slot) {
  return {-std::int64_t{slot.task.priority}, slot.task.added, slot.task.id};
}

void TaskQueue::place(const Slot& slot) {
  if (slot.held || slot.waits() || is_join(slot.task.id)) return;
  if (slot.not_before > Instant{0}) {
    later_.emplace(slot.not_before, slot.task.id);
  } else if (slot.task.halted) {
    halted_.insert(kind_of(slot), {}, place_of(slot));
  } else {
    ready_.insert(kind_of(slot), slot.task.share, place_of(slot));
    if (line_.size() > 0) fresh_.insert(place_of(slot));
  }
}

void TaskQueue::displace(const Slot& slot) {
  later_.erase({slot.not_before, slot.task.id});
  fresh_.erase(place_of(slot));
  if (slot.task.halted)
    halted_.erase(kind_of(slot), {}, place_of(slot));
  else
    ready_.erase(kind_of(slot), slot.task.share, place_of(slot));
}

void TaskQueue::join_group(const Slot& slot) {
  if (slot.task.group.empty() || slot.aside) return;
  Group& group = groups_[slot.task.group];
  group.limits.insert({slot.task.concurrency, slot.task.added});
  if (group.limits.size() == 1) group.settings = settings_of(slot.task.group);
  if (const Rate rate = slot.task.rate; rate.starts > 0)
    group.rates[rate.window_millis].insert({rate.starts, slot.task.added});
  if (slot.held) ++group.held;
  apply_rates(slot.task.group, group);
}

void TaskQueue::leave_group(const Slot& slot) {
  if (slot.task.group.empty() || slot.aside) return;
  const auto found = groups_.find(slot.task.group);
  Group& group = found->second;
  if (group.closed()) opened_groups_.insert(slot.task.group);
  group.limits.erase(group.limits.find({slot.task.concurrency, slot.task.added}));
  if (const auto same = group.rates.find(slot.task.rate.window_millis); same != group.rates.end()) {
    same->second.erase(same->second.find({slot.task.rate.starts, slot.task.added}));
    if (same->second.empty()) group.rates.erase(same);
    apply_rates(slot.task.group, group);
  }
  if (slot.held) --group.held;
  ready_.set_open(slot.task.group, group.limits.empty() || !group.closed());
  if (!group.limits.empty()) return;
  throttled_.erase({group.opens_at, slot.task.group});
  groups_.erase(found);
  opened_groups_.erase(slot.task.group);
}

void TaskQueue::apply_rates(const std::string& name, Group& group) {
  const Instant before = std::exchange(group.opens_at, group.settings.paused_until);
  group.reached = 0;
  for (const auto& [window, limit] : group.rates_in_force()) {
    const RecentStarts* const recent = starts_for(starts_, name, window);
    if (recent == nullptr) continue;
    const Instant at = recent->room_at({limit.count, window});
    if (at > group.opens_at) group.reached = window;
    group.opens_at = std::max(group.opens_at, at);
  }
  if (group.opens_at < before) opened_groups_.insert(name);
  throttled_.erase({before, name});
  if (group.opens_at > Instant{0}) throttled_.emplace(group.opens_at, name);
  ready_.set_open(name, !group.closed());
}

GroupSettings TaskQueue::settings_of(const std::string& group) const {
  const auto found = settings_.find(group);
  return found != settings_.end() ? found->second : GroupSettings();
}

void TaskQueue::set_settings(const std::string& group, const GroupSettings& settings) {
  settings_.erase(group);
  if (settings != GroupSettings()) settings_.emplace(group, settings);
  if (!groups_.contains(group)) return;
  groups_.at(group).settings = settings;
  apply_rates(group, groups_.at(group));
  opened_groups_.insert(group);
}

Status TaskQueue::room_for_group(const std::string& group, Rate rate) const {
  const auto too_many = [](std::size_t limit, const char* what) {
    return failed(Code::kRejected, fmt::format("{} {}, which is the limit", limit, what));
  };
  const auto found = groups_.find(group);
  const bool is_new = found == groups_.end();
  if (is_new && !group.empty() && groups_.size() >= limits::kTaskGroups)
    return too_many(limits::kTaskGroups, "groups have open tasks in this swarm");
  if (rate.starts == 0 || (!is_new && found->second.rates.contains(rate.window_millis))) return {};
  if (!is_new && found->second.rates.size() >= limits::kRateWindowsPerGroup)
    return too_many(limits::kRateWindowsPerGroup,
                    "rates with different windows apply to its group");
  if (starts_.size() >= limits::kTaskGroups && !starts_.contains({group, rate.window_millis}))
    return too_many(limits::kTaskGroups, "rates have recent starts in this swarm");
  return {};
}

void TaskQueue::change(const std::string& id, std::int32_t priority, Instant not_before) {
  Slot& slot = tasks_.at(id);
  displace(slot);
  slot.task.priority = priority;
  slot.not_before = not_before;
  place(slot);
}

bool TaskQueue::is_open(const std::string& group) const {
  return group.empty() || !groups_.at(group).closed();
}

std::vector<std::string> TaskQueue::add(QueuedTask task, Instant not_before) {
  const std::string id = task.id;
  WAGGLE_CHECK(!tasks_.contains(id));
  Slot slot{std::move(task), not_before, false, {}, {}};
  for (const std::string& other : slot.task.after)
    if (const auto found = tasks_.find(other); found != tasks_.end())
      add_dependency(slot, found->second);
  spread_stuck(slot);
  join_group(slot);
  ready_.join(slot.task.share, slot.task.added);
  Slot& added = tasks_.emplace(id, std::move(slot)).first->second;
  place(added);
  std::vector<std::string> stuck;
  for (const std::string& tree : {id, added.task.parent})
    if (const auto join = tasks_.find(join_of(tree)); join != tasks_.end()) {
      add_dependency(join->second, added);
      stuck.append_range(spread_stuck(join->second));
      if (added.stuck()) stuck.push_back(join->first);
    }
  return stuck;
}

void TaskQueue::add_join(const std::string& id, const std::string& parent, Revision added) {
  add({join_of(id), {}, 0, added, {id}}, Instant{0});
  if (parent.empty()) return;
  Slot& outer = tasks_.at(join_of(parent));
  add_dependency(outer, tasks_.at(join_of(id)));
  spread_stuck(outer);
}

const std::string* TaskQueue::waiter_among(const std::set<std::string>& after,
                                           const std::string& id) const {
  std::set<std::string_view> seen{id};
  for (std::vector<std::string_view> stack{id}; !stack.empty() && !after.empty();) {
    const Slot& slot = tasks_.find(stack.back())->second;
    stack.pop_back();
    if (after.contains(slot.task.id)) return &slot.task.id;
    for (const std::string& next : slot.waited_for_by)
      if (seen.insert(next).second) stack.emplace_back(next);
  }
  return nullptr;
}

void TaskQueue::set_halted(const std::string& id, bool halted) {
  Slot& slot = tasks_.at(id);
  if (slot.task.halted == halted) return;
  displace(slot);
  slot.task.halted = halted;
  place(slot);
}

void TaskQueue::hold(std::string_view id) {
  const auto found = tasks_.find(id);
  WAGGLE_CHECK(found != tasks_.end());
  displace(found->second);
  leave_group(found->second);
  found->second.held = true;
  ready_.note_start(found->second.task.share);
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
  if (found->second.runs()) ready_.note_stop(found->second.task.share);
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
  if (found->second.runs()) ready_.note_stop(found->second.task.share);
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
  if (slot.runs()) ready_.note_stop(slot.task.share);
  ready_.leave(slot.task.share);
  tasks_.erase(found);
  if (is_join(slot.task.id)) ended_trees_.emplace_back(task_of_slot(slot.task.id));
  for (const std::string& other : slot.waits_for)
    if (const auto one = tasks_.find(other); one != tasks_.end())
      one->second.waited_for_by.erase(slot.task.id);
  for (const std::string& other : slot.waited_for_by) {
    Slot& next = tasks_.find(other)->second;
    WAGGLE_CHECK(done || next.task.always || next.task.halted || is_join(other),
                 "what comes after it would wait for ever");
    // A clean-up behind a tree must not overlap with a timed-out attempt in it.
    if (is_join(other) || is_join(slot.task.id)) {
      displace(next);
      note_stop(next, slot.stopped_at);
    }
    discount_dependency(next, slot);
    next.waits_for.erase(slot.task.id);
    place(next);
    spread_stuck(next);
  }
  // The depth of trees bounds this recursion.
  for (const std::string& other : slot.waited_for_by)
    if (const auto join = is_join(other) ? tasks_.find(other) : tasks_.end();
        join != tasks_.end() && join->second.waits_for.empty())
      finish(other, true);
}

void TaskQueue::promote(Instant now) {
  while (!throttled_.empty() && throttled_.begin()->first <= now) {
    Group& group = groups_.at(throttled_.begin()->second);
    group.opens_at = Instant{0};
    ready_.set_open(throttled_.begin()->second, !group.closed());
    opened_groups_.insert(throttled_.begin()->second);
    throttled_.erase(throttled_.begin());
  }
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
                                           const std::set<std::string>& can, Instant now,
                                           bool only_trees) {
  promote(now);
  const std::string_view ids = pattern.substr(std::min(pattern.size(), kTaskKeys.size()));
  if (!is_task_key(pattern) || !is_plain_key(pattern)) {
    const Place* const best = ready_.best(ids, can, only_trees);
    return best != nullptr ? std::optional(best->id) : std::nullopt;
  }
  // Claiming a task by its id must not cost a pass over the queue.
  const auto found = tasks_.find(ids);
  if (found == tasks_.end()) return std::nullopt;
  const Kind kind = kind_of(found->second);
  const bool ready = ready_.contains(kind, found->second.task.share, place_of(found->second)) &&
                     kind.suits(can) && is_open(kind.group) && (kind.in_tree || !only_trees);
  return ready ? std::optional(found->first) : std::nullopt;
}

const QueuedTask* TaskQueue::halted(const WaitingClaim& worker) {
  const Place* const first =
      halted_.best(std::string_view(worker.wanted.pattern).substr(kTaskKeys.size()), worker.can);
  return first != nullptr ? &tasks_.at(first->id).task : nullptr;
}

const QueuedTask* TaskQueue::held_back(const WaitingClaim& worker, Instant now) {
  if (throttled_.empty()) return nullptr;
  const std::string ids = worker.wanted.pattern.substr(kTaskKeys.size());
  const Place* best = nullptr;
  Instant soonest = Instant::never();
  for (auto& [kind, tasks] : ready_.queues()) {
    if (kind.group.empty() || !kind.suits(worker.can)) continue;
    const Instant at = groups_.at(kind.group).opens_at;
    const Place* const first =
        at > now && at <= soonest ? ReadyIndex::first_match(tasks, ids) : nullptr;
    if (first == nullptr) continue;
    best = first;
    soonest = at;
  }
  return best != nullptr ? &tasks_.at(best->id).task : nullptr;
}

// The cost is bounded by the number of tasks or of distinct demands, whichever is smaller.
TaskQueue::Ticket TaskQueue::worker_for(ReadyIndex::Queue& tasks) {
  std::size_t tested = 0;
  for (const auto& [rank, lane] : tasks.by_rank)
    for (const Place& task : lane->tasks.places()) {
      if (++tested > line_.demands())
        return line_.first_with([&](const WaitingWorkers::Demand& demand) {
          return tasks.kind->suits(demand.can) &&
                 ReadyIndex::first_match(tasks, demand.ids) != nullptr;
        });
      if (const Ticket worker = line_.first_for(task.id, tasks.kind->needs); worker != kNoWorker)
        return worker;
    }
  return kNoWorker;
}

TaskQueue::Ticket TaskQueue::worker_for_fresh_task() {
  for (; !fresh_.empty(); fresh_.erase(fresh_.begin())) {
    const QueuedTask& task = tasks_.at(fresh_.begin()->id).task;
    if (!is_open(task.group)) continue;
    if (const Ticket worker = line_.first_for(task.id, task.needs); worker != kNoWorker)
      return worker;
  }
  return kNoWorker;
}

TaskQueue::Ticket TaskQueue::worker_for_opened_group() {
  for (; !opened_groups_.empty(); opened_groups_.erase(opened_groups_.begin())) {
    const std::string& group = *opened_groups_.begin();
    if (!is_open(group)) continue;
    Ticket worker = kNoWorker;
    for (auto kind = ready_.queues().lower_bound(Kind{group});
         kind != ready_.queues().end() && kind->first.group == group; ++kind)
      worker = std::min(worker, worker_for(kind->second));
    if (worker != kNoWorker) return worker;
  }
  return kNoWorker;
}

std::optional<std::pair<WaitingClaim, std::string>> TaskQueue::next_in_line(Instant now) {
  promote(now);
  const auto task_for = [&](Ticket one) {
    return next(line_.at(one).wanted.pattern, line_.at(one).can, now);
  };
  const auto first_candidate = [&] {
    return std::min({line_.first_unserved([&](Ticket one) { return task_for(one).has_value(); }),
                     worker_for_fresh_task(), worker_for_opened_group()});
  };
  for (Ticket worker = first_candidate(); worker != kNoWorker;) {
    if (line_.skip_if_silent(worker, now)) {
      worker = first_candidate();
      continue;
    }
    // The worker may prefer another task, for which an earlier worker waits.
    std::string id = task_for(worker).value();
    const Ticket first = line_.first_for(id, tasks_.at(id).task.needs);
    if (first == worker) return std::pair(line_.remove(worker), std::move(id));
    worker = first;
  }
  return std::nullopt;
}

std::optional<std::pair<WaitingClaim, std::string>> TaskQueue::next_of_trees_in_line(Instant now) {
  const auto has_task = [this](const WaitingWorkers::Demand& demand) {
    return ready_.best(demand.ids, demand.can, /*only_trees=*/true) != nullptr;
  };
  Ticket worker = line_.first_with(has_task);
  while (worker != kNoWorker && line_.skip_if_silent(worker, now))
    worker = line_.first_with(has_task);
  if (worker == kNoWorker) return std::nullopt;
  WaitingClaim waiting = line_.remove(worker);
  std::string id = next(waiting.wanted.pattern, waiting.can, now, /*only_trees=*/true).value();
  return std::pair(std::move(waiting), std::move(id));
}

Instant TaskQueue::next_wake() const {
  Instant wake = line_.next_wake();
  for (const auto* timers : {&later_, &throttled_})
    if (line_.size() > 0 && !timers->empty()) wake = std::min(wake, timers->begin()->first);
  return wake;
}

void TaskQueue::check_invariants() const {
  const std::size_t placed = later_.size() + ready_.size() + halted_.size();
  const auto is_ready = [this](const Slot& slot) {
    return slot.task.halted ? halted_.contains(kind_of(slot), {}, place_of(slot))
                            : ready_.contains(kind_of(slot), slot.task.share, place_of(slot));
  };
  std::size_t open = 0;
  for (const auto& [id, slot] : tasks_) {
    WAGGLE_CHECK(slot.task.id == id);
    if (!slot.held && !slot.waits()) {
      ++open;
      WAGGLE_CHECK(later_.contains({slot.not_before, id}) != is_ready(slot));
    }
    WAGGLE_CHECK(slot.task.parent.empty() ||
                 tasks_.at(join_of(slot.task.parent)).waits_for.contains(id));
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
  for (const auto& [at, name] : throttled_) WAGGLE_CHECK(groups_.at(name).opens_at == at);
  for (const Place& task : fresh_) WAGGLE_CHECK(is_ready(tasks_.at(task.id)));
}

}  // namespace waggle
