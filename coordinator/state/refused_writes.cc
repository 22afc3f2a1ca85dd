#include "coordinator/state/refused_writes.h"

#include <algorithm>
#include <cstddef>

#include "base/hash.h"

namespace waggle {
namespace {

// A hash, so that the row stays small and keeps no name of a purged key.
std::uint64_t refused_key_hash(const Key& key) {
  return hash128(key.value()).low | 1U;
}

bool concerns(const RefusedWrite& refused, std::uint64_t key_hash) {
  return refused.key_hash == 0 || refused.key_hash == key_hash;
}

// A refusal makes no revision, so the revisions do not tell whether a mutation at the same head was
// made before or after its writer learned of it. The remaining evidence decides then.
bool may_have_counted_on(const RefusedWrite& refused, const Mutation& mutation, Seq confirmed,
                         Revision heard) {
  if (heard > refused.head) return false;
  const bool in_view =
      std::ranges::any_of(mutation.context.own_through, [&](const OwnThrough& own) {
        return own.incarnation == refused.incarnation && own.seq >= refused.seq;
      });
  if (!in_view && refused.key_hash != 0) return false;
  const bool unconfirmed = mutation.incarnation == refused.incarnation && confirmed < refused.seq;
  return heard < refused.head || unconfirmed ||
         static_cast<std::int64_t>(mutation.hlc.millis()) <= refused.wall_millis;
}

}  // namespace

bool RefusedWrites::can_affect(const Mutation& mutation) {
  if (mutation.kind != MutationKind::kPlain) return mutation.kind != MutationKind::kWithdrawn;
  return std::ranges::any_of(mutation.entries, moves_positions, &Entry::op);
}

void RefusedWrites::add(const Mutation& mutation, Revision head, std::int64_t wall_millis,
                        bool writer_rebuilds) {
  if (mutation.kind == MutationKind::kWithdrawn) return;
  // The agent was upgraded, and has settled what its earlier version left.
  if (writer_rebuilds && !writes_.empty() && !writes_.back().writer_rebuilds) writes_.clear();
  for (const Entry& entry : mutation.entries) {
    const bool moves = moves_positions(entry.op);
    if (!moves && !writer_rebuilds) continue;
    const std::uint64_t key_hash = refused_key_hash(entry.key);
    const auto replaced = [&](const RefusedWrite& older) {
      return older.key_hash == key_hash && older.incarnation == mutation.incarnation &&
             (moves || !older.moved_positions);
    };
    // If the writer's clock is slow, its retries are refused until that clock passes the time of
    // the first refusal. Renewing the time would prolong this forever.
    const auto older = std::ranges::find_if(writes_, replaced);
    const bool same_cause = older != writes_.end() && older->head == head &&
                            static_cast<std::int64_t>(mutation.hlc.millis()) <= older->wall_millis;
    const std::int64_t since = same_cause ? older->wall_millis : wall_millis;
    std::erase_if(writes_, replaced);
    if (writes_.size() == kRefusedWritesMax) merge_oldest(2);
    writes_.push_back(
        {key_hash, mutation.incarnation, mutation.seq, head, since, moves, writer_rebuilds});
  }
}

void RefusedWrites::merge_oldest(std::size_t count) {
  const auto end = writes_.begin() + static_cast<std::ptrdiff_t>(count);
  RefusedWrite& merged = *std::prev(end);
  merged.key_hash = 0;
  merged.moved_positions = true;
  writes_.erase(writes_.begin(), std::prev(end));
}

// One entry stays, because a message that was sent before the confirmation can arrive after it.
void RefusedWrites::confirm(Seq through) {
  const auto open = std::ranges::find_if(writes_, [&](const RefusedWrite& refused) {
    return !refused.writer_rebuilds || refused.seq > through;
  });
  if (open != writes_.begin()) merge_oldest(static_cast<std::size_t>(open - writes_.begin()));
}

void RefusedWrites::forget_before(Revision heard, Seq confirmed) {
  std::erase_if(writes_, [&](const RefusedWrite& refused) {
    return !refused.writer_rebuilds && refused.head < heard && refused.seq <= confirmed;
  });
}

// A removal also waits: the agent needs the value from before it to rebuild the edits behind it.
bool RefusedWrites::must_postpone(const Mutation& mutation, Seq confirmed) const {
  if (writes_.empty() || writes_.back().seq <= confirmed) return false;
  const bool computed = mutation.kind == MutationKind::kComputed;
  return std::ranges::any_of(mutation.entries, [&](const Entry& entry) {
    const std::uint64_t key_hash = refused_key_hash(entry.key);
    return std::ranges::any_of(writes_, [&](const RefusedWrite& refused) {
      return refused.incarnation == mutation.incarnation && refused.seq > confirmed &&
             concerns(refused, key_hash) &&
             (computed || (refused.moved_positions && moves_positions(entry.op)));
    });
  });
}

const Entry* RefusedWrites::misplaced_edit(const Mutation& mutation, Seq confirmed,
                                           Revision heard) const {
  for (const Entry& entry : mutation.entries) {
    if (writes_.empty() || !is_edit(entry.op)) continue;
    const std::uint64_t key_hash = refused_key_hash(entry.key);
    for (const RefusedWrite& refused : writes_)
      if (concerns(refused, key_hash) && may_have_counted_on(refused, mutation, confirmed, heard))
        return &entry;
  }
  return nullptr;
}

}  // namespace waggle
