#pragma once

// Keeps the settings and the recent starts of groups. Settings are a record. Starts are side table
// rows, which share the sync of their grant and are not sent to replicas.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

class TaskGroups {
 public:
  TaskGroups(StepContext& step, Ledger& ledger, TaskTable& table)
      : step_(step), ledger_(ledger), tables_(ledger.tables()), queue_(table.queue()) {}

  void clear() { pause_ends_.clear(); }
  [[nodiscard]] Outcome write(const Session& session, const Key& key, std::string_view written,
                              const Author& author);
  void end_pauses();  // commits
  // Extends the group's pause. Returns false if that does not cover the whole wait.
  [[nodiscard]] bool throttle_group(const std::string& group, std::int64_t millis,
                                    const AgentId& by, std::vector<Change>& changes);
  // Call it before the task is held.
  void count_start(const std::string& group);
  void store_starts(const StartWindows::value_type& window);
  void forget_old_starts();
  void restore();

 private:
  [[nodiscard]] std::optional<Outcome> check_settings(const std::string& group,
                                                      const GroupSettings& settings) const;
  // Applies the settings, and returns the change that stores them.
  [[nodiscard]] Change set_group(const std::string& group, const GroupSettings& settings,
                                 const AgentId& by);
  void apply_settings(const std::string& group, const GroupSettings& settings);

  StepContext& step_;
  Ledger& ledger_;
  SideTables& tables_;
  TaskQueue& queue_;
  std::set<std::pair<Instant, std::string>> pause_ends_;  // with their groups
};

}  // namespace waggle::coord
