// Keeps the state of tasks: their attempts, deadlines, retention and recovery.

#include "coordinator/services/task_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "features/tasks/limits.h"

namespace waggle::coord {
namespace {

// After a restart, a worker has this long to report even if its deadline has passed.
constexpr std::int64_t kDeadlineGraceMillis = 5'000;

}  // namespace

void TaskService::finish(TaskMap::iterator found, TaskState state, const AgentId& by,
                         std::vector<Change>& changes) {
  Task task = std::move(found->second);
  active_.erase(found);
  if (task.state == TaskState::kDead) --dead_count_;
  task.state = state;
  task.ended_by = by;
  task.ended_wall_millis = step_.wall_millis();
  changes.push_back(task_change(task));
  queue_.finish(task.id, state == TaskState::kDone);
  unconfirmed_.erase(task.id);
  set_deadline(task.id, Instant::never());
  ended_.push_back(task.id);
  if (state == TaskState::kDone) done_.insert(task.id);
  step_.count(state == TaskState::kDone ? "tasks_done" : "tasks_cancelled");
  for (const std::string& dependency : task.after) unpin(dependency);
  evict_ended(changes);
}

void TaskService::unpin(const std::string& id) {
  if (--pins_.at(id) > 0) return;
  pins_.erase(id);
  if (overdue_.erase(id) > 0) ended_.push_front(id);
}

bool TaskService::is_open(const std::string& id) const {
  const auto found = active_.find(id);
  return found != active_.end() && found->second.state == TaskState::kOpen;
}

// Chains of dependencies can be too long for recursion.
std::string TaskService::dead_dependency(const std::string& id,
                                         std::map<std::string, std::string>& known) const {
  if (dead_count_ == 0) return {};
  for (std::vector<std::string> stack{id}; !stack.empty();) {
    const std::string current = stack.back();
    const std::size_t depth = stack.size();
    std::string dead;
    for (const std::string& other : queue_.before(current)) {
      if (!is_open(other)) {
        dead = other;
      } else if (const auto answer = known.find(other); answer == known.end()) {
        stack.push_back(other);
      } else if (!answer->second.empty()) {
        dead = answer->second;
      }
    }
    if (stack.size() > depth) continue;
    known.emplace(current, std::move(dead));
    stack.pop_back();
  }
  return known.at(id);
}

void TaskService::set_deadline(const std::string& id, Instant at) {
  if (const auto before = deadlines_.extract(id)) by_deadline_.erase({before.mapped(), id});
  if (at == Instant::never()) return;
  deadlines_.emplace(id, at);
  by_deadline_.emplace(at, id);
}

void TaskService::reserve_slot(const Task& task, Instant until) {
  if (task.group.empty()) return;
  // No task can have this id.
  const std::string id = fmt::format("/stopping/{}", ++reservations_);
  queue_.add({id, {}, 0, task.added, {}, task.group, task.concurrency}, Instant{0});
  queue_.hold(id);
  reserved_slots_.emplace(until, id);
}

void TaskService::evict_ended(std::vector<Change>& changes) {
  // The pins of waits are not stored, so after a start their senders need time to ask again.
  if (step_.is_rejoining(ledger_.id(), kWaitLease)) return;
  // Enough for one task and all that it unpins, and small enough for one commit.
  std::size_t budget = limits::kTaskAfter + 1;
  for (; ended_.size() > limits::kTasksKept && budget > 0; ended_.pop_front()) {
    const std::string& id = ended_.front();
    if (pins_.contains(id)) {
      overdue_.insert(id);
      continue;
    }
    changes.push_back({task_key(id), ledger_.system_record(std::nullopt, {})});
    done_.erase(id);
    --budget;
  }
}

void TaskService::fail_attempt(Task& task, const AgentId& by, TaskReport report,
                               std::vector<Change>& changes, std::int64_t min_delay_millis) {
  ++task.attempts;
  task.failures.push_back({by, step_.wall_millis(), std::move(report.why)});
  if (task.failures.size() > limits::kTaskFailures) task.failures.erase(task.failures.begin());
  unconfirmed_.erase(task.id);
  set_deadline(task.id, Instant::never());
  task.retry_after_millis = std::max(report.retry_after_millis.value_or(0), min_delay_millis);
  if (!report.retry || task.attempts > task.retries) {
    queue_.set_aside(task.id);
    task.state = TaskState::kDead;
    task.ended_by = by;
    task.ended_wall_millis = step_.wall_millis();
    task.retry_wall_millis = 0;
    ++dead_count_;
    step_.count("tasks_dead");
  } else {
    const std::int64_t backoff =
        std::max(report.retry_after_millis.value_or(backoff_of(task)), min_delay_millis);
    task.retry_wall_millis = backoff > 0 ? step_.wall_millis() + backoff : 0;
    queue_.give_back(task.id, ready_at(step_.now(), backoff));
    step_.count("tasks_failed");
  }
  changes.push_back(task_change(task));
}

void TaskService::restore() {
  std::vector<std::pair<std::int64_t, std::string>> ended;
  std::vector<Task> open;
  for (const Key& key : ledger_.state().keys_after(kTaskKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    const std::optional<Register> document = register_of(record.get());
    if (!document) continue;
    Result<Task> task = recover_task(task_id_of(key.value()), document->bytes);
    if (!task) {
      step_.count("tasks_unreadable");
    } else if (task->state == TaskState::kDone || task->state == TaskState::kCancelled) {
      ended.emplace_back(task->ended_wall_millis, task->id);
      if (task->state == TaskState::kDone) done_.insert(task->id);
    } else {
      open.push_back(*std::move(task));
    }
  }
  std::ranges::sort(ended);
  for (auto& [wall, id] : ended) ended_.push_back(std::move(id));
  // A task's dependencies were added before it.
  std::ranges::sort(open, {}, &Task::added);
  for (Task& task : open) {
    const std::int64_t left =
        std::max(std::clamp<std::int64_t>(task.retry_wall_millis - step_.wall_millis(), 0,
                                          std::max(backoff_of(task), task.retry_after_millis)),
                 task.not_before_wall_millis - step_.wall_millis());
    enqueue(task, ready_at(step_.now(), left));
    const Claim* claim = claims_.table().find(task_key(task.id).value());
    if (claim != nullptr && task.state == TaskState::kOpen) {
      queue_.hold(task.id);
      if (claim->asked) assignments_[{claim->holder, claim->asked}] = task.id;
      if (const std::int64_t deadline = task.deadline_millis; deadline > 0) {
        const std::int64_t rest = claim->started_wall_millis + deadline - step_.wall_millis();
        set_deadline(task.id, step_.now() +
                                  Millis{std::min(std::max(rest, kDeadlineGraceMillis), deadline)});
      }
    } else if (task.state == TaskState::kDead) {
      ++dead_count_;
      queue_.set_aside(task.id);
    }
    if (!task.failures.empty() && task.failures.back().why == kDeadlinePassed) {
      const std::int64_t since = step_.wall_millis() - task.failures.back().wall_millis;
      if (since >= 0 && since < limits::kTaskStopMillis)
        reserve_slot(task, step_.now() + Millis{limits::kTaskStopMillis - since});
    }
    remember(std::move(task));
  }
}

Instant TaskService::next_wake() const {
  if (!step_.writable()) return Instant::never();
  return std::min({queue_.next_wake(),
                   by_deadline_.empty() ? Instant::never() : by_deadline_.begin()->first,
                   reserved_slots_.empty() ? Instant::never() : reserved_slots_.begin()->first});
}

void TaskService::tick() {
  if (next_wake() > step_.now()) return;
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= step_.now()) {
    step_.count("tasks_past_deadline");
    claims_.revoke(task_key(by_deadline_.begin()->second).value(), kDeadlinePassed);
  }
  while (!reserved_slots_.empty() && reserved_slots_.begin()->first <= step_.now()) {
    queue_.finish(reserved_slots_.begin()->second, false);
    reserved_slots_.erase(reserved_slots_.begin());
  }
  serve_waiters();
}

void TaskService::on_stall(Millis duration) {
  queue_.line().give_time(duration);
  for (const auto& [id, at] : std::map(deadlines_)) set_deadline(id, at + duration);
}

// Waiting workers keep their places.
void TaskService::on_clear() {
  ClaimLine waiters = std::move(queue_.line());
  queue_ = {};
  queue_.line() = std::move(waiters);
  active_.clear();
  dead_count_ = 0;
  ended_.clear();
  done_.clear();
  pins_.clear();
  overdue_.clear();
  assignments_.clear();
  unconfirmed_.clear();
  deadlines_.clear();
  by_deadline_.clear();
  reserved_slots_.clear();
}

void TaskService::enqueue(const Task& task, Instant not_before) {
  queue_.add(
      {task.id, task.needs, task.priority, task.added, task.after, task.group, task.concurrency},
      not_before);
}

// A parsed body takes many times the memory of its text, so it stays only in the record.
void TaskService::remember(Task task) {
  task.body_omitted = task.body.has_value();
  task.body.reset();
  for (const std::string& dependency : task.after) pin(dependency);
  const std::string id = task.id;
  active_.emplace(id, std::move(task));
}

Change TaskService::task_change(Task task) {
  const Key key = task_key(task.id);
  Metadata metadata;
  if (const RecordPtr before = ledger_.find(key)) {
    metadata = before->metadata;
    if (const auto document = task.body_omitted ? register_of(before.get()) : std::nullopt)
      if (Result<Json::Object> whole = document_object("task", document->bytes))
        task.body = std::move((*whole)["body"]);
  }
  return {key,
          ledger_.system_record(Register{ContentType::kJson, to_json(task)}, std::move(metadata))};
}

}  // namespace waggle::coord
