#include "coordinator/tasks/task_retention.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

constexpr Millis kEvictionAlarmInterval{3'600'000};
// Ended tasks may take this fraction of limits.state_bytes_max, so that new work has room.
constexpr std::uint64_t kEndedTaskQuotaDivisor = 4;
constexpr std::size_t kEvictionsAtOnce = 4'096;

// What the record will take once it is committed. Its detached parts count only without a disk.
std::size_t memory_bytes(const Change& task, Level level) {
  if (level == Level::kMemory) return attached_size(task);
  const Register& document = *register_in(task.record.get());
  const std::optional<DetachedValue> split =
      detach(task.key.value(), document, task.record->version, false);
  return wire_size(task) + (split ? split->rest : document).bytes.size() - document.bytes.size();
}

bool has_result(const Change& task) {
  const std::string& document = register_in(task.record.get())->bytes;
  const std::string_view result = member_text(document, "result");
  if (result.empty()) return !member_text(document, "result_detached").empty();
  return result != "null" && result != R"("")";
}

}  // namespace

EndedTasks::Ended TaskRetention::describe_ended(const Task& task, const Change& stored) const {
  return {task.id, task.ended_wall_millis, retained_bytes(stored), has_result(stored)};
}

void TaskRetention::evict_ended() {
  // The pins of waits are not stored, so after a start their senders need time to ask again.
  if (!step_.may_delete() || step_.restarted_within(ledger_.id(), kWaitLease)) return;
  // A reader whose answer was lost asks again within that time.
  table_.ended().confirm_reads(step_.wall_millis() - kWaitLease.count);
  std::uint64_t bytes_max = ended_bytes_max();
  // Making some room spares the next reports a second commit.
  const bool early = table_.ended().bytes() > bytes_max;
  if (early) bytes_max -= bytes_max / 64;
  const std::vector<std::string> due = table_.ended().take_due(
      step_.wall_millis() - step_.options().ended_task_millis, bytes_max, kEvictionsAtOnce);
  if (early && !due.empty()) warn_of_early_eviction();
  ledger_.commit_in_chunks(due,
                           [this](const std::string& id) { return std::optional(forget(id)); });
  store_deleted();
}

void TaskRetention::evict_if_full() {
  if (table_.ended().bytes() > ended_bytes_max()) evict_ended();
}

Change TaskRetention::forget(const std::string& id) {
  if (const TaskNode* const node = table_.trees().find(id)) {
    if (node->parent != nullptr) {
      auto& [tasks, cost] = deleted_[node->parent->id];
      tasks += node->tasks;
      cost += node->spent;
      table_.unpin(node->parent->id);
    }
    table_.trees().erase(*node);
  }
  table_.note_deleted(id);
  return {task_key(id), ledger_.system_record(std::nullopt, {})};
}

void TaskRetention::store_deleted() {
  ledger_.commit_in_chunks(std::exchange(deleted_, {}), [this](const auto& deleted) {
    return std::optional(table_.amend(deleted.first, [&](Task& parent) {
      parent.deleted_tasks += deleted.second.first;
      parent.deleted_cost += deleted.second.second;
    }));
  });
}

std::uint64_t TaskRetention::ended_bytes_max() const {
  return std::min(step_.options().ended_task_bytes,
                  step_.options().state_bytes_max / kEndedTaskQuotaDivisor);
}

// Detached parts are scaled so that they take no more than the same fraction of their own limit.
std::size_t TaskRetention::retained_bytes(const Change& task) const {
  const std::size_t in_memory = memory_bytes(task, step_.options().level);
  const double scale = static_cast<double>(ended_bytes_max() * kEndedTaskQuotaDivisor) /
                       static_cast<double>(step_.options().detached_quota());
  const std::size_t detached = std::max(attached_size(task), in_memory) - in_memory;
  return std::max(in_memory, static_cast<std::size_t>(static_cast<double>(detached) * scale));
}

void TaskRetention::warn_of_early_eviction() {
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

}  // namespace waggle::coord
