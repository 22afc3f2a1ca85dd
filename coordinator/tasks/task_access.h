#pragma once

// Decides who may report on a task, change it or cancel it.

#include <optional>
#include <string>
#include <string_view>

#include "coordinator/claims/claim_service.h"
#include "coordinator/state/ledger.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

class TaskAccess {
 public:
  TaskAccess(const Ledger& ledger, const ClaimService& claims, const TaskTable& table)
      : ledger_(ledger), claims_(claims), table_(table) {}

  // Fails unless the session holds the task under that token.
  [[nodiscard]] std::optional<Outcome> check_holder(const Session& session, const Key& named,
                                                    const std::string& id, FenceToken token) const;
  // Admits the holder of a running attempt, a worker that names an ended one, and the task's owner.
  [[nodiscard]] std::optional<Outcome> check_worker(const Session& session, const Task& task,
                                                    FenceToken token) const;
  [[nodiscard]] std::optional<Outcome> check_owner(const Session& session, const Key& named,
                                                   const Task& task,
                                                   std::string_view verb = "cancel") const;
  [[nodiscard]] Outcome not_open(const Key& key, const std::string& id) const;

 private:
  const Ledger& ledger_;
  const ClaimService& claims_;
  const TaskTable& table_;
};

}  // namespace waggle::coord
