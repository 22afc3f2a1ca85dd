#pragma once

// The swarm `default` has the epoch and the revision base of its store, and so has one that an
// older version created. Any other keeps its own, so that its cursors are valid in no other swarm.
// A swarm that moves between the shards of a cluster keeps those that it had, so that to agents the
// move is a restart.

#include <cstdint>

#include "protocol/storage/epoch_family.h"
#include "protocol/storage/row.h"

namespace waggle {

[[nodiscard]] inline Epoch epoch_of(const StoreRow& store, const SwarmRow& swarm) {
  return swarm.own_epoch ? swarm.own_epoch->epoch : store.epoch;
}

[[nodiscard]] inline Revision revision_base_of(const StoreRow& store, const SwarmRow& swarm) {
  return swarm.own_epoch ? swarm.own_epoch->base : store.revision_base;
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
    swarm.own_epoch = {own, store.revision_base};
}

// Prepares the row for leaving `store`.
inline void keep_epoch(const StoreRow& store, SwarmRow& swarm) {
  swarm.own_epoch = {epoch_of(store, swarm), revision_base_of(store, swarm)};
}

}  // namespace waggle
