#include "cluster/capacity.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::cluster {
namespace {

constexpr std::int64_t kConnectionsPerNode = 2;   // plus one for each shard
constexpr std::int64_t kConnectionsPerOwner = 2;  // the lease and the checkpoints
constexpr std::int64_t kConnectionsForCommands = 2;
constexpr std::int64_t kPlannedNodesMin = 2;  // a standby must be able to join

}  // namespace

Result<std::string> check_capacity(Catalog& catalog, std::int64_t shards, std::int64_t new_nodes) {
  const Result<ClusterView> view = catalog.read_view();
  if (!view) return std::unexpected(view.error());
  const Result<std::int64_t> allowed = catalog.read_connection_limit();
  if (!allowed) return std::unexpected(allowed.error());
  const std::int64_t existing = std::max<std::int64_t>(std::ssize(view->shards), 1);
  const std::int64_t total = std::max(shards, existing);
  const std::int64_t nodes = std::max<std::int64_t>(
      std::ranges::count_if(view->nodes, &NodeRow::alive) + new_nodes, kPlannedNodesMin);
  const std::int64_t needed = nodes * (kConnectionsPerNode + total) + total * kConnectionsPerOwner +
                              kConnectionsForCommands;
  if (needed <= *allowed) return std::string();
  std::string shortage = fmt::format(
      "{} nodes with {} shards need {} database connections, but the database allows {}; raise "
      "max_connections, or the connection limit of the role or database",
      nodes, total, needed, *allowed);
  if (total == existing) return shortage;
  return failed(Code::kRejected, shortage + ". No shard was added");
}

}  // namespace waggle::cluster
