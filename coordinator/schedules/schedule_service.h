#pragma once

// Keeps the records of a swarm's schedules, under kScheduleKeys. The Scheduler runs them.
//
//   written  {"state":"added","schedule":{...}}, {"state":"paused"}, {"state":"resumed"},
//            {"state":"run"}, or a deletion. Adding a schedule that exists changes it.
//   stored   at, by, state (active or paused), schedule?, request?
//
// A configured schedule has a record only once it has been paused or run by hand. The progress of
// an added one is a side table row, which moves with the swarm.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/schedules/scheduler.h"
#include "coordinator/tasks/task_writes.h"

namespace waggle::coord {

class ScheduleService final : public SwarmService, public KeyspaceHandler {
 public:
  ScheduleService(StepContext& step, Ledger& ledger, AccessControl& access, const TaskTable& tasks,
                  TaskWrites& task_writes)
      : step_(step),
        ledger_(ledger),
        access_(access),
        tables_(ledger.tables()),
        tasks_(tasks),
        task_writes_(task_writes) {}

  [[nodiscard]] const ScheduleRecords& records() const { return records_; }
  // The configured or added schedule of that name, or null.
  [[nodiscard]] const Schedule* find(const std::string& name) const;
  // One of the schedule's tasks that is open, or null.
  [[nodiscard]] const Task* open_task(const std::string& name) const;
  // Returns the outcome and its explanation.
  [[nodiscard]] std::pair<std::string_view, std::string> add_task(const Schedule& schedule,
                                                                  const std::string& id);
  void store_progress(const StoredSchedule& progress);

  [[nodiscard]] bool owns(std::string_view key) const override {
    return key.starts_with(kScheduleKeys);
  }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;
  void restore() override;
  void on_clear() override;

 private:
  [[nodiscard]] const Schedule* find_configured(const std::string& name) const;
  // Up to `most` of the schedule's open tasks.
  [[nodiscard]] std::vector<std::string> open_tasks(const std::string& name,
                                                    std::size_t most = SIZE_MAX) const;
  // These change a copy of the record. An error says why the write is refused.
  [[nodiscard]] Status change(const std::string& name, const Op& op, ScheduleRecord& record);
  [[nodiscard]] Status define(const std::string& name, const Json* document,
                              ScheduleRecord& record) const;
  [[nodiscard]] Status request_run(const Schedule& schedule, ScheduleRecord& record);

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  SideTables& tables_;
  const TaskTable& tasks_;
  TaskWrites& task_writes_;
  ScheduleRecords records_;
};

}  // namespace waggle::coord
