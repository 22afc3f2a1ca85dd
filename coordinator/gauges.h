#pragma once

// The current sizes of a coordinator's state, for monitoring. Reading them visits each session
// at most once, and no key, task or entity.

#include <array>
#include <cstdint>
#include <vector>

#include "base/metrics.h"
#include "protocol/rounds/schedule.h"

namespace waggle {

struct SwarmGauges {
  SwarmId swarm;
  std::uint64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t tombstones = 0;
  std::uint64_t state_bytes = 0;
  std::uint64_t detached_bytes = 0;
  std::uint64_t ephemeral_keys = 0;
  std::uint64_t claims = 0;
  std::uint64_t parked_conflicts = 0;
  std::uint64_t open_rounds = 0;
  std::uint64_t open_tasks = 0;
  std::uint64_t dead_tasks = 0;
  std::uint64_t mail_bytes = 0;
  std::uint64_t entities = 0;
  std::uint64_t entities_without_zone = 0;
  std::uint64_t lag_max = 0;
  std::uint64_t clock_offset_millis_max = 0;
  std::array<std::uint64_t, 4> agents{};  // indexed by Health
};

struct CoordinatorGauges {
  bool writable = true;
  std::vector<SwarmGauges> swarms;
  std::vector<ScheduleInfo> schedules;
  DurationHistogram rounds;
};

namespace coord {
class StepContext;
class SwarmMap;
class RoundService;

[[nodiscard]] CoordinatorGauges read_gauges(StepContext& step, const SwarmMap& swarms,
                                            const RoundService& rounds);
}  // namespace coord

}  // namespace waggle
