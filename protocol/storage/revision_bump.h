#pragma once

// After a restore or an accepted rollback, clients may hold versions, fencing tokens and conflict
// ids that the store no longer knows. A bump moves all counters past them.
//
// The store cannot know how far the lost history went, and a fixed step would repeat itself when
// one snapshot is restored twice. So revisions continue from the wall clock in microseconds, which
// no swarm outruns, and which stays below 2^53 for two centuries.

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/storage/row.h"

namespace waggle {

// Every bump leaves the revisions above this.
inline constexpr std::uint64_t kMinRevisionBump = 1'000'000'000;

// The number from which a counter continues, given the highest one that is known.
[[nodiscard]] std::uint64_t next_base(std::uint64_t highest, std::int64_t wall_millis);
// Call after begin_epoch(), so that the lineage has the heads from before the bump.
void bump_revisions(StoreRow& store, std::vector<SwarmRow>& swarms, std::int64_t wall_millis);
// Raises the counters of one swarm to the store's base. A new swarm needs this too, because a
// swarm of the same name may have existed in the lost history.
void raise_to_base(const StoreRow& store, SwarmRow& swarm);
// True if a bump skipped this revision, so that it can only come from a lost history.
[[nodiscard]] bool was_skipped(const StoreRow& store, const SwarmRow& swarm, Revision revision);
// The same from what a welcome says.
[[nodiscard]] bool was_skipped(const Lineage& ended, Revision base, Revision head,
                               Revision revision);
[[nodiscard]] std::string lost_revision_text(Revision revision);

}  // namespace waggle
