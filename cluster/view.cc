#include "cluster/view.h"

#include <fmt/format.h>

namespace waggle::cluster {

std::optional<bool> ClusterView::is_reachable(std::string_view owner,
                                              const std::string& address) const {
  std::optional<bool> own;
  std::optional<bool> others;
  for (const NodeRow& node : nodes) {
    const auto probe = node.ports.reached.find(address);
    if (!node.alive || probe == node.ports.reached.end()) continue;
    if (node.name == owner)
      own = probe->second;
    else
      others = others.value_or(false) || probe->second;
  }
  return others.has_value() ? others : own;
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
