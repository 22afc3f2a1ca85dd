#include "runtime/shard/replicated_store.h"

#include <map>
#include <utility>

namespace waggle {
namespace {

// The swarms that a batch creates (true) or deletes (false).
std::map<SwarmId, bool> life_changes(const std::set<SwarmId>& live, const Batch& batch) {
  std::map<SwarmId, bool> changes;
  for (const Row& row : batch.rows) {
    const auto* swarm = std::get_if<SwarmRow>(&row);
    if (swarm == nullptr) continue;
    if (live.contains(swarm->swarm) == swarm->deleted)
      changes[swarm->swarm] = !swarm->deleted;
    else
      changes.erase(swarm->swarm);
  }
  return changes;
}

}  // namespace

Result<CoordinatorState> ReplicatedStore::load_coordinator(const RecordReceiver& receive) {
  Result<CoordinatorState> state = store_.load_coordinator(receive);
  if (!state) return state;
  for (const SwarmRow& row : state->swarms)
    if (!row.deleted) swarms_.insert(row.swarm);
  // The previous owner may have stopped between a commit and its placement.
  if (const Status recorded = shard_.record_swarms(swarms_); !recorded)
    return std::unexpected(recorded.error());
  return state;
}

CommitResult ReplicatedStore::commit(const Batch& batch) {
  if (!batch.empty()) return commit_rows(batch);
  const std::int64_t wall_millis = maintain_at_.exchange(0);
  if (wall_millis != 0 && !store_.maintain(wall_millis)) return CommitResult::kUnknown;
  return result_of(shard_.confirm_ownership());
}

CommitResult ReplicatedStore::commit_rows(const Batch& batch) {
  const std::map<SwarmId, bool> changes = life_changes(swarms_, batch);
  if (changes.empty()) return store_.commit(batch);
  for (const auto& [swarm, created] : changes)
    if (created) swarms_.insert(swarm);
  CommitResult result = result_of(shard_.record_swarms(swarms_));
  if (result == CommitResult::kDone) result = store_.commit(batch);
  if (result != CommitResult::kDone) return result;
  for (const auto& [swarm, created] : changes)
    if (!created) swarms_.erase(swarm);
  return result_of(shard_.record_swarms(swarms_));
}

CommitResult ReplicatedStore::result_of(Status ownership) {
  ownership_ = std::move(ownership);
  if (ownership_) return CommitResult::kDone;
  return ownership_.error().code == Code::kDenied ? CommitResult::kFenced : CommitResult::kUnknown;
}

}  // namespace waggle
