#pragma once

// The settings of a coordinator. They are fixed for the life of the process.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/limits.h"
#include "consensus/ballot_algorithm.h"
#include "coordinator/agent_limits.h"
#include "coordinator/state/sessions.h"
#include "features/tasks/limits.h"
#include "protocol/event.h"
#include "protocol/rounds/schedule.h"
#include "resolver/policy.h"

namespace waggle {

namespace presence {
struct Anonymizer;
}
namespace realtime {
struct Simulation;
}

struct CoordinatorOptions {
  std::uint64_t seed = 0;         // for generated ids; random in production
  Level level = Level::kDurable;  // the durability that the store provides
  Policies policies;
  std::vector<Schedule> schedules;  // each has passed add_schedule()
  BallotAlgorithms algorithms;      // available to proposals; each has passed check_algorithm()
  std::map<std::string, std::shared_ptr<const realtime::Simulation>> simulations;  // by category
  // By name; each has passed presence::check_anonymizer().
  std::map<std::string, std::shared_ptr<const presence::Anonymizer>> anonymizers;
  Beat beat;
  std::int64_t round_timeout_millis = 10'000;
  // The most keys of one round to settle per group. At least limits::kRoundKeys, so that a round
  // over named keys is a single commit.
  std::size_t round_slice_keys = 2 * limits::kRoundKeys;
  // Also evaluates the offers that a round skips, and aborts if that changes a result. For tests.
  bool check_rounds = false;
  std::int64_t tombstone_millis = std::int64_t{24} * 3600 * 1000;
  std::uint64_t tombstones_max = 100'000;
  std::size_t sessions_max = limits::kSessions;
  std::size_t tasks_max = limits::kTasks;
  std::int64_t ended_task_millis = limits::kEndedTaskMillis;
  std::uint64_t ended_task_bytes = limits::kEndedTaskBytes;    // per swarm
  std::uint64_t state_bytes_max = std::uint64_t{1} << 30;      // per swarm
  std::uint64_t detached_bytes_max = std::uint64_t{16} << 30;  // per swarm
  AgentLimits limits;                                          // per agent
  std::string version;
  AccessRulesPtr access;   // the initial rules; null allows everything
  bool new_epoch = false;  // set after a restore or an accepted data loss
  bool own_epochs =
      false;             // new swarms get epochs of their own; see protocol/storage/swarm_epoch.h
  bool has_log = false;  // the store has an operation log: it takes LogRows and finds ancestors
  std::string not_writable;  // why the store starts read-only; empty if it is writable
  bool may_delete = false;   // see SpaceChanged
  // The host runs jobs. A step of a write that costs more than validating `inline_work_bytes`
  // then becomes one; see state/write_jobs.h.
  bool has_worker = false;
  std::size_t inline_work_bytes = std::size_t{64} << 10;
  // The wall clock for protocol/storage/revision_bump.h. If set, a new epoch also bumps the
  // revisions.
  std::optional<std::int64_t> bump_wall_millis;
  // The store began all of its epochs by itself, as after a reboot; see
  // protocol/storage/epoch_family.h.
  bool never_restored = false;
  // Fingerprints of the authorized keys; unset if keys are not used or not loaded yet.
  std::optional<std::set<std::string>> keys;
  // The same for the ids of HTTP tokens.
  std::optional<std::set<std::string>> tokens;

  // Without a disk, detached values are in memory after all, and the state's limit applies too.
  [[nodiscard]] std::uint64_t detached_quota() const {
    return std::min(detached_bytes_max, level == Level::kMemory ? state_bytes_max : UINT64_MAX);
  }
};

// For messages. Each of these commands is admitted while a swarm is full.
inline constexpr const char* kHowToMakeRoom =
    "delete keys, run or cancel tasks, acknowledge mail (`waggle state rm`, `task run`, `task "
    "cancel`, `message ack`), read results (`task wait`), keep fewer ended tasks "
    "(limits.ended_task_time, limits.ended_task_bytes)";

}  // namespace waggle
