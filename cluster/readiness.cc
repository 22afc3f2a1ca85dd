#include "cluster/readiness.h"

#include <algorithm>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "base/size_text.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kMemoryInterval{500};
// Memory that is charged to no shard. It is no more than a process may exceed its budget by.
constexpr std::uint64_t kUnchargedBytes = std::uint64_t{128} << 20;

}  // namespace

void Readiness::set_lacking_guards(std::string text) {
  const MutexLock lock(mutex_);
  lacking_guards_ = std::move(text);
}

void Readiness::set_size(std::int64_t shard, std::uint64_t bytes) {
  const MutexLock lock(mutex_);
  shards_[shard].bytes = bytes;
}

// The lower bound adds what a state's size omits, such as indexes. The upper bound lets an idle
// node take over from a full one with the same budget.
void Readiness::apportion_memory(ReplicaStates& replicas) {
  const MutexLock lock(mutex_);
  refresh_memory();
  std::uint64_t total = 0;
  for (const auto& [id, replica] : replicas)
    total +=
        replica.bytes.value_or(shards_[id].role == ShardRole::kStandby ? 0 : shards_[id].bytes);
  const std::uint64_t gross =
      std::clamp(total + kUnchargedBytes, memory_.used, std::max(memory_.used, memory_.budget));
  const double factor = static_cast<double>(gross - std::min(gross, kUnchargedBytes)) /
                        std::max(static_cast<double>(total), 1.0);
  for (auto& [id, replica] : replicas) {
    if (replica.bytes)
      shards_[id].bytes = static_cast<std::uint64_t>(factor * static_cast<double>(*replica.bytes));
    if (replica.role == ShardRole::kOwner) replica.bytes = shards_[id].bytes;
  }
}

bool Readiness::has_role(ShardRole role) const {
  return std::ranges::any_of(shards_, [role](const auto& one) { return one.second.role == role; });
}

void Readiness::refresh_memory() {
  if (monotonic_now() < next_measurement_) return;
  next_measurement_ = monotonic_now() + kMemoryInterval;
  const std::uint64_t expected = std::exchange(memory_, measure_()).used;
  if (has_role(ShardRole::kLoading)) memory_.used = std::max(memory_.used, expected);
}

// The shards of one owner fail together, so they share this node's room. It goes first to shards
// that are being handed to this node, and then to those with the fewest standbys. Only nodes with
// earlier names count for that, so that the nodes' choices settle.
std::uint64_t Readiness::memory_with(const ClusterView& view, const ShardRow& shard) {
  std::set<std::tuple<bool, std::int64_t, std::int64_t>> order;
  for (const ShardRow& other : view.shards) {
    if (other.node != shard.node && other.node != self_) continue;
    const auto standbys = std::ranges::count_if(view.nodes, [&](const NodeRow& node) {
      return node.name < self_ && node.can_take(other.id);
    });
    order.emplace(other.node != self_, standbys, other.id);
  }
  std::uint64_t total = memory_.used;
  for (const auto& [elsewhere, standbys, id] : order) {
    const std::uint64_t bytes = shards_[id].role == ShardRole::kStandby ? shards_[id].bytes : 0;
    if (id == shard.id) return total + bytes;
    if (total + bytes <= memory_.budget) total += bytes;
  }
  return total;
}

std::pair<Obstacle, std::string> Readiness::find_obstacle(const ClusterView& view,
                                                          const ShardRow& shard) {
  const MutexLock lock(mutex_);
  if (!lacking_guards_.empty()) return {Obstacle::kGuards, lacking_guards_};
  refresh_memory();
  if (const std::uint64_t needed = memory_with(view, shard); needed > memory_.budget)
    return {Obstacle::kMemory,
            fmt::format("no room for the shard: this node would use {} of its budget of {}; {}",
                        size_text(needed), size_text(memory_.budget), kRoomRemedy)};
  return {};
}

bool Readiness::reserve(std::int64_t shard, Allowance allowance) {
  const MutexLock lock(mutex_);
  refresh_memory();
  const std::uint64_t needed = memory_.used + shards_[shard].bytes;
  const bool has_shards = has_role(ShardRole::kLoading) || has_role(ShardRole::kOwner);
  if (allowance == Allowance::kBudget && needed > memory_.budget) return false;
  if (allowance == Allowance::kLimit && needed > memory_.limit && has_shards) return false;
  memory_.used = needed;
  shards_[shard].role = ShardRole::kLoading;
  return true;
}

void Readiness::settle(std::int64_t shard, ShardRole role) {
  const MutexLock lock(mutex_);
  shards_[shard].role = role;
  next_measurement_ = {};
}

}  // namespace waggle::cluster
