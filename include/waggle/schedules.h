#pragma once

// Changes the schedules of an agent's swarm while it runs; see docs/features/recurring-tasks.md.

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

  // Leave `swarm` empty: the schedule belongs to the agent's. Adding the same schedule again
  // changes nothing. Failures: kConflict if its name has other settings, or is in the
  // configuration.
  Expected<void> add(const SyncSchedule& schedule);
  // Failures: kRejected for a schedule from the configuration.
  Expected<void> remove(std::string_view name);
  // Its due times are skipped until resume().
  Expected<void> pause(std::string_view name);
  Expected<void> resume(std::string_view name);
  // Runs it once more. Failures: kConflict while an earlier task is open, unless it may overlap.
  Expected<void> run(std::string_view name);

 private:
  SwarmAgent& agent_;
};

}  // namespace waggle
