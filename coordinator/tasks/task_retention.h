#pragma once

// Deletes ended tasks when their time is over, or earlier when they take too much room.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

class TaskRetention {
 public:
  TaskRetention(StepContext& step, Ledger& ledger, TaskTable& table)
      : step_(step), ledger_(ledger), table_(table) {}

  // `stored` is the ended task's record, before or after its commit.
  [[nodiscard]] EndedTasks::Ended describe_ended(const Task& task, const Change& stored) const;
  // Deletes the oldest ended tasks beyond the retention limits. Commits.
  void evict_ended();
  // Commits.
  void evict_if_full();
  // Forgets a task that has left EndedTasks, and returns the change that deletes its record.
  [[nodiscard]] Change forget(const std::string& id);
  // Adds what the deleted tasks have spent to the records of their parents. Commits.
  void store_deleted();

 private:
  [[nodiscard]] std::uint64_t ended_bytes_max() const;
  // What the record of an ended task counts against that limit, before or after its commit.
  [[nodiscard]] std::size_t retained_bytes(const Change& task) const;
  void warn_of_early_eviction();

  StepContext& step_;
  Ledger& ledger_;
  TaskTable& table_;
  Instant next_eviction_alarm_{0};
  // By parent, the number and the cost of the tasks that forget() has deleted.
  std::map<std::string, std::pair<std::uint64_t, Amount>> deleted_;
};

}  // namespace waggle::coord
