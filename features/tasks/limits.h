#pragma once

// The bounds of tasks.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace waggle::limits {

// Tasks of a swarm. Beyond: `rejected`.
inline constexpr std::size_t kTasks = 250'000;                     // that are open or dead
inline constexpr std::size_t kTaskBytes = std::size_t{256} << 10;  // as it is given, and a report
inline constexpr std::size_t kTaskNeeds = 16;
inline constexpr std::int64_t kTaskPriority = 1'000;  // up and down
inline constexpr std::int64_t kTaskRetries = 1'000;
inline constexpr std::size_t kTaskFailures = 5;
inline constexpr std::size_t kTaskWhyBytes = 1'024;
inline constexpr std::size_t kTaskOutputBytes = 4'096;  // kept with the last failure
// Defaults for the retention of done and cancelled tasks. Beyond: the oldest are deleted.
inline constexpr std::int64_t kEndedTaskMillis = std::int64_t{24} * 3600 * 1000;
inline constexpr std::uint64_t kEndedTaskBytes = std::uint64_t{32} << 20;
inline constexpr std::int64_t kTaskBackoffMillisMax = std::int64_t{3600} * 1000;
// How long a task stays held for a restarted worker, whose queued writes may include its report.
inline constexpr std::int64_t kQueuedReportMillis = 10'000;
// How long work may go on after its deadline: `task run` sends SIGKILL 5 s after SIGTERM.
inline constexpr std::int64_t kTaskStopMillis = 6'000;
// The dependents that one cancellation rewrites. Beyond: `rejected`.
inline constexpr std::size_t kCancelledDependents = 20'000;
inline constexpr std::size_t kCancelledDependentsBytes = std::size_t{64} << 20;
inline constexpr std::size_t kTreeDepth = 64;  // levels below the root
// The tasks of a cancelled tree that one step rewrites. The others follow, and cannot start.
inline constexpr std::size_t kCancelledPerSlice = 1'000;
inline constexpr std::size_t kStepNameBytes = 256;
inline constexpr std::size_t kChargingAttempts = 8;  // whose repeated charges a task recognizes
// How long one throttled attempt holds back its group. Its own task waits for all that it asked.
inline constexpr std::int64_t kThrottleMillisMin = 100;
inline constexpr std::int64_t kThrottleMillisMax = std::int64_t{3600} * 1000;
// Separately: groups with open tasks, groups with settings, and windows with recent starts.
inline constexpr std::size_t kTaskGroups = 10'000;
inline constexpr std::size_t kRateWindowsPerGroup = 4;
inline constexpr std::int64_t kRateWindowMillis = std::int64_t{31} * 24 * 3600 * 1000;
// The concurrency of a group without a limit. It is stored in tasks.
inline constexpr std::uint32_t kAnyConcurrency = 10'000;
// Requests that wait for a task. Beyond: a worker keeps asking, without a place in line.
inline constexpr std::size_t kWaitingWorkers = 100'000;
inline constexpr std::size_t kWaitingWorkerBytes = std::size_t{128} << 20;
inline constexpr std::uint32_t kTasksPerRequest = 100;  // a request for more gets this many
// An agent returns a prefetched task that has not started within this time.
inline constexpr std::int64_t kPrefetchMillis = 100;
// It announces the start of one after this time, unless it has reported the task by then.
inline constexpr std::int64_t kAnnounceStartMillis = 10;
// Results of dependencies in one grant. Beyond: the worker fetches the others.
inline constexpr std::size_t kTaskResultsBytes = std::size_t{2} << 20;

}  // namespace waggle::limits
