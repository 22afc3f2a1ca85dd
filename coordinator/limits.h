#pragma once

// The bounds that only coordinator/ uses.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace waggle::limits {

// All answers that a coordinator holds. Beyond: retained ones are dropped, then new ones refused.
inline constexpr std::size_t kAnswerMemoryBytes = std::size_t{1} << 30;

// Parked conflicts of a swarm, and values of one. Beyond: what stands stays, the write is a
// conflict.
inline constexpr std::size_t kConflicts = 10'000;
inline constexpr std::size_t kConflictsBytes = std::size_t{256} << 20;  // of a swarm, about
// Receipts of a key that stay; the oldest go, when so many more came, or the key was forgotten and
// written again.
inline constexpr std::uint32_t kKeyReceipts = 256;
inline constexpr std::uint32_t kKeyReceiptsAtOnce = 64;
inline constexpr std::size_t kReceiptsPage = 256;  // of one answer

// Requests that wait for messages or tasks. Beyond: `rejected` (one request) or `overloaded`.
inline constexpr std::size_t kWaits = kSessions;  // per swarm

// Senders whose allowances a coordinator keeps apart (coordinator/state/allowances.h). Beyond: the
// others share one.
inline constexpr std::size_t kAllowances = 2 * kSessions;

// Submits of a swarm that wait for jobs, with the jobs' inputs. Beyond: `unavailable`, with a time
// to retry.
inline constexpr std::size_t kWaitingWriteBytes = std::size_t{64} << 20;
// Further steps run inline, so a write ends even if rounds keep changing its key.
inline constexpr std::size_t kJobsPerWrite = 16;

// Client rows that the coordinator remembers, see coordinator/state/writers.h.
inline constexpr std::size_t kClientRows = 100'000;
// The ancestors that one commit of a round reads from the log.
inline constexpr std::size_t kRoundAncestors = 1'024;

}  // namespace waggle::limits
