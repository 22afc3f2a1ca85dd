// Keeps the state of tasks: their attempts, deadlines, retention and recovery.

#include "coordinator/tasks/task_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <iterator>
#include <optional>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "features/tasks/limits.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

// After a restart, a worker has this long to report even if its deadline has passed.
constexpr std::int64_t kDeadlineGraceMillis = 5'000;
constexpr Millis kEvictionAlarmInterval{3'600'000};
// Ended tasks may take this fraction of limits.state_bytes_max, so that new work has room.
constexpr std::uint64_t kEndedTaskQuotaDivisor = 4;
constexpr std::size_t kEvictionsAtOnce = 4'096;
constexpr std::int64_t kAwaitRoomMillisMin = 1'000;
constexpr std::int64_t kAwaitRoomMillisMax = 3'600'000;
constexpr Millis kRetryWithRoomDelay{60'000};
// After this time a failure counts, so that a task that can never succeed ends.
constexpr std::int64_t kUncountedFailuresMillis = 86'400'000;
constexpr std::int64_t kThrottleMillis = 1'000;  // at least, if the worker names no time
// Providers count per minute, and a longer wait would let one task stall its group.
constexpr std::int64_t kDoubledThrottleMillisMax = 60'000;
// A smaller difference between the clocks is noise.
constexpr std::int64_t kClockStepMillis = 500;

// What the record will take once it is committed. Its detached parts count only without a disk.
std::size_t memory_bytes(const Change& task, Level level) {
  if (level == Level::kMemory) return attached_size(task);
  const Register& document = *register_in(task.record.get());
  const std::optional<DetachedValue> split =
      detach(task.key.value(), document, task.record->version, false);
  return wire_size(task) + (split ? split->rest : document).bytes.size() - document.bytes.size();
}

// A delay that the worker names is kept, unless it is next to none. Any other doubles.
std::int64_t throttle_millis(const Task& task, std::optional<std::int64_t> named,
                             std::uint32_t repeats) {
  if (named >= limits::kThrottleMillisMin) return *named;
  const std::int64_t first =
      named ? limits::kThrottleMillisMin : std::max(backoff_of(task), kThrottleMillis);
  return std::max(first, std::min(first << std::min(repeats, 16U), kDoubledThrottleMillisMax));
}

bool has_result(const Change& task) {
  const std::string& document = register_in(task.record.get())->bytes;
  const std::string_view result = member_text(document, "result");
  if (result.empty()) return !member_text(document, "result_detached").empty();
  return result != "null" && result != R"("")";
}

Revision revision_added(const Record* task) {
  const Register* const document = register_in(task);
  if (document == nullptr) return {};
  return Revision(parse_number<std::uint64_t>(member_text(document->bytes, "added")).value_or(0));
}

}  // namespace

std::int64_t TaskService::stop_millis_left(const Task& task) const {
  if (task.failures.empty() || task.failures.back().why != kDeadlinePassed) return 0;
  const std::int64_t since = step_.wall_millis() - task.failures.back().wall_millis;
  // The clock may have been set back a little.
  if (std::abs(since) >= limits::kTaskStopMillis) return 0;
  return limits::kTaskStopMillis - std::max<std::int64_t>(since, 0);
}

void TaskService::finish(TaskMap::iterator found, TaskState state, const AgentId& by,
                         std::vector<Change>& changes) {
  Task task = std::move(found->second);
  active_.erase(found);
  if (task.state == TaskState::kDead) --dead_count_;
  task.state = state;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  changes.push_back(task_change(task));
  expiries_.erase({task.expires_wall_millis, task.id});
  unconfirmed_.erase(task.id);
  lost_prefetched_.erase(task.id);
  without_room_since_.erase(task.id);
  set_deadline(task.id, Instant::never());
  const bool unread = task.result && has_result(changes.back());
  if (unread) ledger_.capacity().note_task_data();
  ended_.add({task.id, task.ended_wall_millis, retained_bytes(changes.back()), unread});
  if (state == TaskState::kDone) done_.insert(task.id);
  step_.count(state == TaskState::kDone ? "tasks_done" : "tasks_cancelled");
  if (TaskNode* const node = trees_.find(task.id)) {
    node->cancelled = node->cancelled || state == TaskState::kCancelled;
    node->root().last_end_wall_millis = task.ended_wall_millis;
  }
  for (const std::string& awaited : task.after_tree) release_tree(*trees_.find(awaited));
  for (const std::string& dependency : task.after) {
    if (state == TaskState::kDone) note_read(dependency);
    unpin(dependency);
  }
}

void TaskService::note_read(const std::string& id) {
  ended_.note_read(id, step_.wall_millis());
}

TaskFailure TaskService::attempt_of(const Claim& claim, const AgentId& agent) const {
  return {.by = worker_name(agent, claim),
          .wall_millis = step_.wall_millis(),
          .why = {},
          .token = claim.token,
          .started_wall_millis = claim.started_wall_millis};
}

bool TaskService::note_stop(Task& task, const Claim& claim, const char* outcome) const {
  if (claim.prefetched) return false;
  TaskFailure stop = attempt_of(claim, claim.holder.agent);
  stop.why = outcome;
  stop.lost = stop.why == to_text(AttemptEnd::kLost);
  note_attempt(task.stops, std::move(stop));
  return true;
}

std::optional<Task> TaskService::find(const std::string& id) const {
  if (const auto found = active_.find(id); found != active_.end()) return found->second;
  const RecordPtr record = ledger_.find(task_key(id));
  const Register* const document = register_in(record.get());
  if (document == nullptr) return std::nullopt;
  Result<Task> ended = recover_task(id, document->bytes);
  return ended ? std::optional(*std::move(ended)) : std::nullopt;
}

void TaskService::await_stop(const std::string& id) {
  stopping_.insert(id);
  pin(id);
}

bool TaskService::is_open(const std::string& id) const {
  const auto found = active_.find(id);
  return found != active_.end() && found->second.state == TaskState::kOpen;
}

bool TaskService::can_progress(const std::string& id) const {
  return (is_join(id) || is_open(id)) && !queue_.slots().at(id).stuck();
}

std::string TaskService::dead_dependency(const std::string& id,
                                         std::map<std::string, std::string>& known) const {
  const TaskQueue::Slots& slots = queue_.slots();
  auto at = slots.find(id);
  if (at == slots.end() || at->second.aside || !at->second.stuck()) return {};
  const auto is_stuck = [&](const std::string& other) { return slots.at(other).stuck(); };
  std::vector<std::string> path;
  while (!at->second.aside && !known.contains(at->first)) {
    path.push_back(at->first);
    at = slots.find(*std::ranges::find_if(at->second.waits_for, is_stuck));
  }
  std::string dead = at->second.aside ? at->first : known.at(at->first);
  for (std::string& step : path) known.emplace(std::move(step), dead);
  return dead;
}

void TaskService::set_deadline(const std::string& id, Instant at) {
  if (const auto before = deadlines_.extract(id)) by_deadline_.erase({before.mapped(), id});
  if (at == Instant::never()) return;
  deadlines_.emplace(id, at);
  by_deadline_.emplace(at, id);
}

void TaskService::reserve_slot(const Task& task, Instant until) {
  // Its own retry waits too, even if the wall clock is set forward.
  queue_.wait_for_stop(task.id, task.id, until);
  if (task.group.empty()) return;
  // No task can have this id.
  const std::string id = fmt::format("/stopping/{}", ++reservations_);
  queue_.add({id, {}, 0, task.added, {}, task.group, task.concurrency}, Instant{0});
  queue_.hold(id);
  reserved_slots_.emplace(until, id);
}

std::uint64_t TaskService::ended_bytes_max() const {
  return std::min(step_.options().ended_task_bytes,
                  step_.options().state_bytes_max / kEndedTaskQuotaDivisor);
}

// Detached parts are scaled so that they take no more than the same fraction of their own limit.
std::size_t TaskService::retained_bytes(const Change& task) const {
  const std::size_t in_memory = memory_bytes(task, step_.options().level);
  const double scale = static_cast<double>(ended_bytes_max() * kEndedTaskQuotaDivisor) /
                       static_cast<double>(step_.options().detached_quota());
  const std::size_t detached = std::max(attached_size(task), in_memory) - in_memory;
  return std::max(in_memory, static_cast<std::size_t>(static_cast<double>(detached) * scale));
}

void TaskService::warn_of_early_eviction() {
  if (step_.now() < next_eviction_alarm_) return;
  next_eviction_alarm_ = step_.now() + kEvictionAlarmInterval;
  step_.deliver(
      Alarm{fmt::format("swarm '{}' deletes ended tasks with no unread result before "
                        "limits.ended_task_time, because they "
                        "exceed {} bytes; raise limits.ended_task_bytes, which may be a quarter of "
                        "limits.state_bytes_max and a sixteenth of coordinator.memory_budget, "
                        "or for large tasks limits.detached_bytes_max",
                        ledger_.id().value(), ended_bytes_max())});
}

void TaskService::evict_ended() {
  // The pins of waits are not stored, so after a start their senders need time to ask again.
  if (!step_.may_delete() || step_.restarted_within(ledger_.id(), kWaitLease)) return;
  // A reader whose answer was lost asks again within that time.
  ended_.confirm_reads(step_.wall_millis() - kWaitLease.count);
  std::uint64_t bytes_max = ended_bytes_max();
  // Making some room spares the next reports a second commit.
  const bool early = ended_.bytes() > bytes_max;
  if (early) bytes_max -= bytes_max / 64;
  const std::vector<std::string> due = ended_.take_due(
      step_.wall_millis() - step_.options().ended_task_millis, bytes_max, kEvictionsAtOnce);
  if (early && !due.empty()) warn_of_early_eviction();
  ledger_.commit_in_chunks(due,
                           [this](const std::string& id) { return std::optional(forget(id)); });
  store_deleted();
}

Change TaskService::forget(const std::string& id) {
  if (const TaskNode* const node = trees_.find(id)) {
    if (node->parent != nullptr) {
      auto& [tasks, cost] = deleted_[node->parent->id];
      tasks += node->tasks;
      cost += node->spent;
      unpin(node->parent->id);
    }
    trees_.erase(*node);
  }
  done_.erase(id);
  by_age_.erase(revision_added(ledger_.find(task_key(id)).get()));
  return {task_key(id), ledger_.system_record(std::nullopt, {})};
}

// The delay doubles, so that workers get past these tasks to those that free room.
std::int64_t TaskService::await_room(const std::string& id) {
  if (!ledger_.capacity().attempts_without_room().contains(task_key(id).value())) return 0;
  const Millis waited = step_.now() - without_room_since_.emplace(id, step_.now()).first->second;
  if (waited.count >= kUncountedFailuresMillis) return 0;
  retry_with_room_at_ = step_.now() + kRetryWithRoomDelay;
  return std::clamp(waited.count, kAwaitRoomMillisMin, kAwaitRoomMillisMax);
}

void TaskService::fail_attempt(Task& task, TaskFailure attempt, TaskReport report,
                               std::vector<Change>& changes, std::int64_t min_delay_millis) {
  const AgentId by = attempt.by;
  const std::int64_t room_millis =
      report.retry && !report.throttled && task.retries > 0 ? await_room(task.id) : 0;
  const std::uint32_t repeats =
      report.throttled && task.was_throttled() ? task.failures.back().repeats + 1 : 0;
  if (report.throttled) {
    const std::int64_t millis = throttle_millis(task, report.retry_after_millis, repeats);
    // It keeps its place in the queue, and starts when its group does.
    report.retry_after_millis = throttle_group(task.group, millis, by, changes) ? 0 : millis;
  } else if (room_millis == 0) {
    ++task.attempts;
    without_room_since_.erase(task.id);
  }
  // A run of throttled attempts is one entry, so that it does not displace the real failures.
  if (repeats > 0) task.failures.pop_back();
  if (!task.failures.empty()) task.failures.back().output.clear();
  attempt.why = std::move(report.why);
  attempt.output = std::move(report.output);
  attempt.throttled = report.throttled;
  attempt.repeats = repeats;
  note_attempt(task.failures, std::move(attempt));
  unconfirmed_.erase(task.id);
  set_deadline(task.id, Instant::never());
  task.retry_after_millis = std::max(report.retry_after_millis.value_or(0), min_delay_millis);
  if (!report.retry || task.attempts > task.retries) {
    mark_dead(task, by, ready_at(step_.now(), min_delay_millis));
  } else {
    const std::int64_t backoff =
        std::max(report.retry_after_millis.value_or(backoff_of(task)), min_delay_millis);
    task.retry_wall_millis = backoff > 0 ? step_.wall_millis() + backoff : 0;
    queue_.give_back(task.id, ready_at(step_.now(), std::max(backoff, room_millis)));
    if (report.throttled && backoff > 0) throttled_.insert(task.id);
    step_.count(report.throttled ? "tasks_throttled" : "tasks_failed");
  }
  changes.push_back(task_change(task));
}

void TaskService::mark_dead(Task& task, const AgentId& by, Instant stopped_at) {
  std::ranges::move(queue_.set_aside(task.id, stopped_at), std::back_inserter(blocked_));
  task.state = TaskState::kDead;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  task.retry_wall_millis = 0;
  ++dead_count_;
  step_.count("tasks_dead");
}

void TaskService::restore() {
  wall_offset_millis_ = step_.wall_millis() - step_.now().millis;
  restore_groups();
  std::vector<std::pair<Revision, EndedTasks::Ended>> ended;
  std::map<Revision, Task> tasks;  // those that anything beyond their retention depends on
  for (const Key& key : ledger_.state().keys_after(kTaskKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    const std::optional<Register> document = register_of(record.get());
    if (!document || task_id_of(key.value()).contains('/')) continue;
    Result<Task> task = recover_task(task_id_of(key.value()), document->bytes);
    if (!task) {
      step_.count("tasks_unreadable");
      continue;
    }
    const Revision added = task->added;
    by_age_.emplace(added, task->id);
    if (task->state == TaskState::kDone || task->state == TaskState::kCancelled)
      ended.push_back({record->version,
                       {task->id, task->ended_wall_millis, retained_bytes({key, record}),
                        has_result({key, record})}});
    if (task->state == TaskState::kDone) done_.insert(task->id);
    task->body = task->result = std::nullopt;
    if (task->state != TaskState::kDone || !task->parent.empty() || task->tree_cancelled ||
        task->deleted_tasks > 0)
      tasks.emplace(added, *std::move(task));
  }
  // A task's parent and its dependencies were added before it. Any other of their ids was reused.
  for (auto& [added, task] : tasks) {
    join_tree(task);
    if (task.state != TaskState::kCancelled) continue;
    std::erase_if(task.after, [&](const std::string& other) {
      const Revision other_added = revision_added(ledger_.find(task_key(other)).get());
      return !other_added || other_added > added;
    });
    note_cancelled(task);
  }
  std::ranges::stable_sort(ended, {}, [](const auto& one) { return one.first; });
  for (auto& [version, task] : ended) {
    if (TaskNode* const node = trees_.find(task.id))
      task.wall_millis = node->root().last_end_wall_millis;
    ended_.add(std::move(task));
  }
  std::erase_if(tasks, [this](const auto& one) {
    const Task& task = one.second;
    const Claim* const claim = claims_.table().find(task_key(task.id).value());
    return task.state == TaskState::kDone ||
           (task.state == TaskState::kCancelled && (claim == nullptr || !claim->stopping));
  });
  for (const auto& [added, task] : tasks)
    if (!task.parent.empty()) open_join(*trees_.find(task.parent));
  std::vector<std::string> cancelled;
  for (auto& [added, task] : tasks) {
    if (task.state != TaskState::kCancelled && is_in_cancelled_tree(task.id))
      cancelled.push_back(task.id);
    restore_open(std::move(task));
  }
  const AgentId by(kCoordinatorName);
  if (!cancelled.empty()) cancelling_.push_front({slice(std::move(cancelled), by), by});
  on_space_changed();
}

void TaskService::restore_open(Task task) {
  if (task.state == TaskState::kCancelled) {
    task.after = task.after_tree = {};
    enqueue(task, Instant{0});
    queue_.hold(task.id);
    await_stop(task.id);
    if (task.deadline_millis > 0)
      set_deadline(task.id, step_.now() + Millis{task.deadline_millis + limits::kTaskStopMillis});
    return;
  }
  std::erase_if(task.after_tree, [this](const std::string& id) { return node_of(id) == nullptr; });
  enqueue(task, start_time(task, std::max(backoff_of(task), task.retry_after_millis)));
  const Claim* claim = claims_.table().find(task_key(task.id).value());
  const std::int64_t stop_millis = stop_millis_left(task);
  if (claim != nullptr && task.state == TaskState::kOpen) {
    queue_.hold(task.id);
    if (claim->asked) assignments_[{claim->holder, claim->asked}] = task.id;
    if (const std::int64_t deadline = task.deadline_millis; deadline > 0) {
      const std::int64_t rest = claim->started_wall_millis + deadline - step_.wall_millis();
      set_deadline(task.id,
                   step_.now() + Millis{std::min(std::max(rest, kDeadlineGraceMillis), deadline)});
    }
  } else if (task.state == TaskState::kDead) {
    ++dead_count_;
    queue_.set_aside(task.id, ready_at(step_.now(), stop_millis));
  }
  if (stop_millis > 0) reserve_slot(task, step_.now() + Millis{stop_millis});
  remember(std::move(task));
}

// A worker that gives up because its report cannot be stored has not failed.
void TaskService::on_space_changed() {
  if (step_.may_delete()) return;
  for (const Claim* claim : claims_.table().all())
    if (is_task_key(claim->pattern) && !claim->stopping)
      unconfirmed_.emplace(task_id_of(claim->pattern));
}

Instant TaskService::next_wake() const {
  if (!step_.may_delete()) return Instant::never();
  return std::min({queue_.next_wake(), cancelling_.empty() ? Instant::never() : next_slice_at_,
                   by_deadline_.empty() ? Instant::never() : by_deadline_.begin()->first,
                   reserved_slots_.empty() ? Instant::never() : reserved_slots_.begin()->first});
}

void TaskService::tick() {
  if (next_wake() > step_.now()) return;
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= step_.now()) {
    const std::string id = by_deadline_.begin()->second;
    if (!stopping_.contains(id)) step_.count("tasks_past_deadline");
    claims_.revoke(task_key(id).value(), kDeadlinePassed);
  }
  while (!reserved_slots_.empty() && reserved_slots_.begin()->first <= step_.now()) {
    queue_.finish(reserved_slots_.begin()->second, false);
    reserved_slots_.erase(reserved_slots_.begin());
  }
  if (!cancelling_.empty() && next_slice_at_ <= step_.now()) cancel_next_slice();
  serve_waiters();
}

void TaskService::sweep() {
  follow_wall_clock();
  expire_tasks();
  evict_ended();
  forget_old_starts();
  std::erase_if(throttled_, [this](const std::string& id) { return !waits_alone(id); });
  if (step_.may_delete()) end_pauses();
  ledger_.capacity().forget_past_shortage();
  if (retry_with_room_at_ <= step_.now() && !ledger_.capacity().is_short()) {
    retry_with_room_at_ = Instant::never();
    reschedule();
  }
  if (queue_.line().size() > 0) serve_waiters();  // assignment may have been paused
}

Instant TaskService::start_time(const Task& task, std::int64_t backoff_max) const {
  const std::int64_t backoff = std::min(task.retry_wall_millis - step_.wall_millis(), backoff_max);
  return ready_at(step_.now(),
                  std::max(backoff, task.not_before_wall_millis - step_.wall_millis()));
}

// A clock that is set back delays a start time, but does not lengthen a backoff.
void TaskService::follow_wall_clock() {
  const std::int64_t offset = step_.wall_millis() - step_.now().millis;
  if (std::abs(offset - wall_offset_millis_) < kClockStepMillis) return;
  wall_offset_millis_ = offset;
  for (const auto& window : queue_.starts()) store_starts(window);
  if (!queue_.starts().empty()) tables_.hasten();
  reschedule();
}

void TaskService::reschedule() {
  queue_.reschedule([this](const std::string& id, Instant before) {
    // A time that has come is left to promote(), which next_wake() then asks for.
    return std::max(start_time(active_.at(id), (before - step_.now()).count), step_.now());
  });
}

void TaskService::on_stall(Millis duration) {
  queue_.line().give_time(duration);
  for (const auto& [id, at] : std::map(deadlines_)) set_deadline(id, at + duration);
}

// Waiting workers keep their places, and recent starts still count.
void TaskService::on_clear() {
  WaitingWorkers waiters = std::move(queue_.line());
  StartWindows starts = std::move(queue_.starts());
  queue_ = {};
  queue_.starts() = std::move(starts);
  queue_.line() = std::move(waiters);
  active_.clear();
  dead_count_ = 0;
  pause_ends_.clear();
  ended_ = {};
  done_.clear();
  by_age_.clear();
  expiries_.clear();
  blocked_.clear();
  trees_ = {};
  cancelling_.clear();
  stopping_.clear();
  assignments_.clear();
  unconfirmed_.clear();
  lost_prefetched_.clear();
  without_room_since_.clear();
  ledger_.capacity().attempts_without_room().clear();
  deadlines_.clear();
  by_deadline_.clear();
  reserved_slots_.clear();
}

void TaskService::enqueue(const Task& task, Instant not_before) {
  QueuedTask queued{task.id,    task.needs,       task.priority, task.added, task.after,
                    task.group, task.concurrency, task.always,   task.rate,  task.parent};
  for (const std::string& id : task.after_tree) {
    TaskNode& awaited = *node_of(id);
    keep_tree(awaited);
    if (queue_.contains(id)) open_join(awaited);
    queued.after.insert(join_of(id));
  }
  TaskNode* const node = trees_.find(task.id);
  queued.halted = node != nullptr && node->is_halted();
  queued.in_tree = !task.parent.empty() || !task.after_tree.empty() ||
                   (node != nullptr && !node->children.empty());
  // No id has a space.
  if (!task.fair.empty())
    queued.share = "customer " + task.fair;
  else if (!task.parent.empty())
    queued.share = node->root().id;
  blocked_.append_range(queue_.add(std::move(queued), not_before));
  if (task.always) delay_clean_up(task.id, task.after);
}

// A parsed body takes many times the memory of its text, so it stays only in the record.
void TaskService::remember(Task task) {
  task.body.reset();
  for (const std::string& dependency : task.after) pin(dependency);
  if (task.was_throttled()) throttled_.insert(task.id);
  await_expiry(task);
  const std::string id = task.id;
  active_.emplace(id, std::move(task));
}

Change TaskService::amend(const std::string& id, const std::function<void(Task&)>& edit) {
  const auto active = active_.find(id);
  std::optional<Task> ended = active == active_.end() ? find(id) : std::nullopt;
  Task& task = active != active_.end() ? active->second : ended.value();
  edit(task);
  return task_change(task);
}

Change TaskService::task_change(const Task& task, std::string_view steps) {
  const Key key = task_key(task.id);
  const RecordPtr before = ledger_.find(key);
  const Register earlier = register_of(before.get()).value_or(Register{});
  return {key,
          ledger_.system_record(Register{ContentType::kJson, to_json(task, earlier.bytes, steps)},
                                before ? before->metadata : Metadata())};
}

}  // namespace waggle::coord
