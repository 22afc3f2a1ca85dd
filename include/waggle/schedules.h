#pragma once

// Changes the schedules of an agent's swarm while it runs; see docs/features/recurring-tasks.md.

#include <string>
#include <string_view>

#include <waggle/state_synchronizer.h>
#include <waggle/types.h>

namespace waggle {

class SwarmAgent;

// Each call waits up to 10 s. After kTimeout, its write is still queued. All fail with kDenied
// without permission to administer the swarm, and with kRejected for an unknown name.
class ScheduleBoard {
 public:
  // Borrows the agent, which has to live as long.
  explicit ScheduleBoard(SwarmAgent& agent) : agent_(agent) {}

  // Leave `swarm` empty: the schedule belongs to the agent's. Adding a name again changes its
  // schedule, which keeps its progress and pause. Returns a remark, possibly empty, that names the
  // open tasks with the earlier settings. Failures: kConflict if the name is in the configuration.
  Expected<std::string> add(const SyncSchedule& schedule);
  // Cancels its waiting tasks, unless other tasks depend on them. Returns a remark that names the
  // cancelled and the remaining ones. Failures: kRejected for a schedule from the configuration.
  Expected<std::string> remove(std::string_view name);
  // Its due times are skipped until resume().
  Expected<void> pause(std::string_view name);
  Expected<void> resume(std::string_view name);
  // Runs it once more. Failures: kConflict while an earlier task is open, unless it may overlap.
  Expected<void> run(std::string_view name);

 private:
  SwarmAgent& agent_;
};

}  // namespace waggle
