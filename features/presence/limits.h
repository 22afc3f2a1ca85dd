#pragma once

// The bounds of presence.

#include <cstddef>

#include "base/limits.h"

namespace waggle::limits {

// Presence. A request that exceeds a size is `rejected`; one that exceeds a count is `overloaded`.
inline constexpr std::size_t kSpaces = 1'024;                         // per swarm
inline constexpr std::size_t kEntities = 1'000'000;                   // per swarm
inline constexpr std::size_t kEntitySettingsBytes = 4'096;            // attributes, privacy, ...
inline constexpr std::size_t kProfileBytes = std::size_t{256} << 20;  // all settings of a swarm
inline constexpr std::size_t kEntitiesPerCall = 10'000;               // also of a query's result
inline constexpr std::size_t kPresenceCalls = 1'024;                  // per request
inline constexpr std::size_t kWatches = 4'096;                        // per swarm
inline constexpr std::size_t kWatchesPerAgent = 256;
inline constexpr std::size_t kContextRules = 16;  // per entity
inline constexpr std::size_t kTimeWindows = 32;   // per timetable or rule
inline constexpr std::size_t kRelays = 8;         // the greatest max_propagation
// Beyond these, the oldest positions of trails are dropped.
inline constexpr std::size_t kTrailPoints = 1'024;         // per entity
inline constexpr std::size_t kSwarmTrailPoints = 500'000;  // without the current positions
inline constexpr std::size_t kTrailRuleReloads = 64;       // readers see no further back

}  // namespace waggle::limits
