#include "cluster/node_health.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

namespace waggle::cluster {
namespace {

void add_shard_metrics(const ClusterView& view, const ShardRow& shard, const ReplicaState& replica,
                       MetricSet& metrics) {
  for (const std::string_view role : kShardRoleNames)
    metrics.gauge("waggle_cluster_role", "1 for this node's role in the shard.",
                  role == role_name(replica.role), {{"role", std::string(role)}});
  metrics.gauge("waggle_cluster_lag_entries",
                "Confirmed log entries that this node has yet to apply.", replica.lag);
  metrics.gauge("waggle_cluster_shard_served", "1 if a node serves the shard on a reachable port.",
                view.is_available(shard));
  metrics.gauge("waggle_cluster_shard_standbys", "Nodes that are ready to take the shard over.",
                view.standbys(shard));
  metrics.gauge("waggle_cluster_shard_term", "Rises with each takeover of the shard.", shard.term);
  metrics.gauge("waggle_cluster_log_entries", "Entries in the shard's log.",
                shard.seq - shard.floor);
  metrics.gauge("waggle_cluster_checkpoint_bytes", "Size of the shard's last checkpoint.",
                shard.checkpoint.size);
}

HealthCheck check_shard(const ShardRow& shard, const ReplicaState& replica) {
  HealthCheck check{"cluster_role", "availability", CheckStatus::kWarning,
                    fmt::format("{}, {} entries behind", role_name(replica.role), replica.lag),
                    "Run `waggle cluster status` and read this node's log."};
  if (!replica.problem.empty())
    check.evidence += "; " + replica.problem;
  else if (!shard.served())
    check.evidence += "; no node serves the shard";
  else if (replica.role != ShardRole::kCatchingUp)
    check.status = CheckStatus::kOk;
  return check;
}

}  // namespace

Observation observe_node(const ReplicaStates& replicas, const ClusterView& view,
                         const Status& database) {
  Observation node;
  node.metrics.gauge("waggle_cluster_database_up", "1 if PostgreSQL confirms this node's writes.",
                     database.has_value());
  node.metrics.gauge("waggle_cluster_nodes", "Live nodes in the cluster.",
                     std::ranges::count_if(view.nodes, &NodeRow::alive));
  node.checks.push_back({"cluster_database", "availability",
                         database ? CheckStatus::kOk : CheckStatus::kCritical,
                         database ? "the database confirms writes" : database.error().text,
                         "Check the PostgreSQL primary and its synchronous replicas."});
  for (const ShardRow& shard : view.shards) {
    const auto replica = replicas.find(shard.id);
    if (replica == replicas.end()) continue;
    Observation part;
    add_shard_metrics(view, shard, replica->second, part.metrics);
    part.checks.push_back(check_shard(shard, replica->second));
    node.merge(part, {{"shard", std::to_string(shard.id)}});
  }
  return node;
}

}  // namespace waggle::cluster
