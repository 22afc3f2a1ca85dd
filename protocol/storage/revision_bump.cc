#include "protocol/storage/revision_bump.h"

#include <algorithm>

#include "protocol/storage/swarm_epoch.h"

namespace waggle {
namespace {

constexpr std::uint64_t kMicrosPerMilli = 1'000;
// A clock outside these years (2020 and 2200) is wrong.
constexpr std::int64_t kEarliestBumpMillis = 1'577'836'800'000;
constexpr std::int64_t kLatestBumpMillis = 7'258'118'400'000;
constexpr std::uint64_t kFallbackSpread = std::uint64_t{1} << 40;

}  // namespace

std::uint64_t next_base(std::uint64_t highest, std::int64_t wall_millis) {
  const std::uint64_t micros = static_cast<std::uint64_t>(wall_millis) * kMicrosPerMilli;
  if (wall_millis >= kEarliestBumpMillis && wall_millis <= kLatestBumpMillis && micros > highest)
    return micros;
  // The clock is wrong, or was at an earlier bump. It still tells repeated restores apart.
  return highest + kMinRevisionBump + micros % kFallbackSpread;
}

void bump_revisions(StoreRow& store, std::vector<SwarmRow>& swarms, std::int64_t wall_millis) {
  std::uint64_t highest = store.revision_base.value();
  for (const SwarmRow& swarm : swarms)
    highest = std::max({highest, swarm.head.value(), swarm.last_token.value()});
  store.revision_base = Revision(next_base(highest, wall_millis));
  for (SwarmRow& swarm : swarms) raise_to_base(store, swarm);
}

void raise_to_base(const StoreRow& store, SwarmRow& swarm) {
  const std::uint64_t base = revision_base_of(store, swarm).value();
  swarm.head = std::max(swarm.head, Revision(base));
  swarm.last_token = std::max(swarm.last_token, FenceToken(base));
  // Conflicts are far rarer than commits, and people type their ids.
  swarm.last_conflict = std::max(swarm.last_conflict, ConflictId(base / kMicrosPerMilli));
}

bool was_skipped(const StoreRow& store, const SwarmRow& swarm, Revision revision) {
  const Revision base = revision_base_of(store, swarm);
  return revision < base && was_skipped(swarm.lineage, base, swarm.head, revision);
}

bool was_skipped(const Lineage& ended, Revision base, Revision head, Revision revision) {
  if (!revision) return false;
  const auto next =
      std::ranges::find_if(ended, [&](const EpochEnd& end) { return end.last >= revision; });
  const EpochEnd epoch = next != ended.end() ? *next : EpochEnd{{}, head, base};
  // Older versions did not record where an epoch began. No swarm counts up to the clock, so one
  // that ends above it also began above it.
  constexpr Revision kEarliestClockBase{kEarliestBumpMillis * kMicrosPerMilli};
  return revision < epoch.first ||
         (revision < kEarliestClockBase && epoch.last >= kEarliestClockBase);
}

std::string lost_revision_text(Revision revision) {
  return "revision " + std::to_string(revision.value()) + " was lost when the store was restored";
}

}  // namespace waggle
