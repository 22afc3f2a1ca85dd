#include "cluster/view.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::cluster {

std::optional<bool> ClusterView::is_reachable(std::string_view owner,
                                              const std::string& address) const {
  const bool alone = std::ranges::none_of(
      nodes, [&](const NodeRow& node) { return node.name != owner && node.alive; });
  std::optional<bool> reachable;
  for (const NodeRow& node : nodes) {
    if (node.reaches(address) && (alone || node.name != owner)) return true;
    if (node.fails_to_reach(address)) reachable = false;
  }
  return reachable;
}

bool ClusterView::has_better_node(const NodeRow& node, const std::string& address) const {
  return std::ranges::any_of(nodes, [&](const NodeRow& other) {
    if (other.name == node.name || !other.alive || !other.ports.blocked.empty()) return false;
    const auto is_reached = [&](const std::string& port) {
      return is_reachable(other.name, port).value_or(false);
    };
    // It is worth a try, because it will report if its shard ports are closed too.
    if (is_reached(other.address) || node.fails_to_reach(address)) return true;
    return std::ranges::any_of(shards, [&](const ShardRow& shard) {
      return shard.node == other.name && is_reached(shard.address);
    });
  });
}

bool ClusterView::is_unreachable(std::string_view name) const {
  const NodeRow* const node = find_node(name);
  return node != nullptr && !node->ports.blocked.empty() &&
         has_better_node(*node, node->ports.blocked);
}

bool ClusterView::has_candidate(std::int64_t shard, std::string_view name) const {
  return std::ranges::any_of(nodes, [&](const NodeRow& node) {
    return node.name != name && node.alive && !node.draining && !is_unreachable(node.name) &&
           !node.has_obstacle(shard, Obstacle::kMemory) &&
           !node.has_obstacle(shard, Obstacle::kGuards);
  });
}

bool ClusterView::is_available(const ShardRow& shard) const {
  if (!is_cut_off(shard)) return shard.served();
  const NodeRow* const owner = find_node(shard.node);
  return owner != nullptr && !owner->fails_to_reach(shard.address) &&
         !has_better_node(*owner, shard.address);
}

const ReplicaState* ClusterView::owner_state(const ShardRow& shard) const {
  const NodeRow* const owner = find_node(shard.node);
  if (owner == nullptr || !shard.served() || !owner->replicas.contains(shard.id)) return nullptr;
  const ReplicaState& state = owner->replicas.at(shard.id);
  return state.role == ShardRole::kOwner ? &state : nullptr;
}

std::string ClusterView::problem_of(const ShardRow& shard) const {
  if (!shard.loss.empty()) return shard.loss;
  if (is_cut_off(shard)) return unreachable_text(shard.address);
  const ReplicaState* const state = owner_state(shard);
  if (state == nullptr) return {};
  if (!state->failing.empty()) return state->failing;
  for (const NodeRow& node : nodes)
    if (node.fails_to_reach(shard.address))
      return fmt::format("node '{}' cannot reach {} to forward its clients", node.name,
                         shard.address);
  return {};
}

std::string unreachable_text(std::string_view address) {
  return fmt::format("the shard port {} is unreachable; check --cluster-advertise and the firewall",
                     address);
}

}  // namespace waggle::cluster
