#pragma once

// A swarm normally has the epoch and the revision base of its store. One that has moved between the
// shards of a cluster keeps those that it had before, so that to agents the move is a restart.
//
// They are stored as a last entry in the swarm's lineage, whose revision is kKeptEpochFlag plus the
// base. That entry is never sent to clients.

#include <cstdint>
#include <iterator>
#include <vector>

#include "protocol/row.h"

namespace waggle {

inline constexpr std::uint64_t kKeptEpochFlag = std::uint64_t{1} << 61;

[[nodiscard]] inline bool is_kept_epoch(const EpochEnd& entry) {
  return entry.last.value() >= kKeptEpochFlag;
}

[[nodiscard]] inline bool has_kept_epoch(const SwarmRow& swarm) {
  return !swarm.lineage.empty() && is_kept_epoch(swarm.lineage.back());
}

[[nodiscard]] inline Epoch epoch_of(const StoreRow& store, const SwarmRow& swarm) {
  return has_kept_epoch(swarm) ? swarm.lineage.back().epoch : store.epoch;
}

[[nodiscard]] inline Revision revision_base_of(const StoreRow& store, const SwarmRow& swarm) {
  return has_kept_epoch(swarm) ? Revision(swarm.lineage.back().last.value() - kKeptEpochFlag)
                               : store.revision_base;
}

// The epochs before the current one.
[[nodiscard]] inline Lineage ended_epochs(const SwarmRow& swarm) {
  return {swarm.lineage.begin(), std::prev(swarm.lineage.end(), has_kept_epoch(swarm) ? 1 : 0)};
}

// Prepares the row for leaving `store`.
inline void keep_epoch(const StoreRow& store, SwarmRow& swarm) {
  if (!has_kept_epoch(swarm))
    swarm.lineage.push_back({store.epoch, Revision(kKeptEpochFlag + store.revision_base.value())});
}

// Call after begin_epoch(). For a moved swarm, the epoch that has ended is the one that it kept.
inline void end_kept_epochs(std::vector<SwarmRow>& swarms) {
  for (SwarmRow& swarm : swarms) {
    Lineage& lineage = swarm.lineage;
    if (lineage.size() < 2 || !is_kept_epoch(lineage[lineage.size() - 2])) continue;
    lineage.pop_back();
    lineage.back().last = swarm.head;
  }
}

}  // namespace waggle
