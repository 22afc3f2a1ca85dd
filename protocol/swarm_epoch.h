#pragma once

// The swarm `default` has the epoch and the revision base of its store, and so has one that an
// older version created. Any other keeps its own, so that its cursors are valid in no other swarm.
// A swarm that moves between the shards of a cluster keeps those that it had, so that to agents the
// move is a restart.
//
// They are stored as a last entry in the swarm's lineage, whose revision is kKeptEpochFlag plus the
// base. That entry is never sent to clients.

#include <cstdint>
#include <iterator>
#include <vector>

#include "protocol/epoch_family.h"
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

// The epoch that a swarm gets in a store with the epoch `of_store`. Its family depends only on the
// store's, so agents also recognize a copy of the store from before the swarm was created.
[[nodiscard]] inline Epoch own_epoch(Epoch of_store, const SwarmId& swarm) {
  if (swarm.value() == "default") return of_store;
  const auto derive = [&](std::uint64_t bits) {
    return Epoch(hash128(to_hex(bits) + swarm.value()).low | 1);
  };
  return in_family_of(derive(of_store.value() & kEpochFamilyMask), derive(of_store.value()));
}

// For a swarm that has given out no cursor in the current epoch of `store`.
inline void take_own_epoch(const StoreRow& store, SwarmRow& swarm) {
  if (const Epoch own = own_epoch(store.epoch, swarm.swarm); own != store.epoch)
    swarm.lineage.push_back({own, Revision(kKeptEpochFlag + store.revision_base.value())});
}

// Prepares the row for leaving `store`.
inline void keep_epoch(const StoreRow& store, SwarmRow& swarm) {
  if (!has_kept_epoch(swarm))
    swarm.lineage.push_back({store.epoch, Revision(kKeptEpochFlag + store.revision_base.value())});
}

// Call after begin_epoch(). The epoch that has ended is the one that a swarm kept, if any.
inline void end_kept_epochs(std::vector<SwarmRow>& swarms) {
  for (SwarmRow& swarm : swarms) {
    Lineage& lineage = swarm.lineage;
    if (lineage.size() < 2 || !is_kept_epoch(lineage[lineage.size() - 2])) continue;
    lineage.pop_back();
    lineage.back().first = Revision(lineage.back().last.value() - kKeptEpochFlag);
    lineage.back().last = swarm.head;
  }
}

}  // namespace waggle
