#include "cluster/public_endpoint.h"

#include <utility>

#include "runtime/server_keys.h"

namespace waggle::cluster {

Status PublicEndpoint::listen(const Endpoint& endpoint) {
  handler_ = node_.keys->guard(context_);
  auto opened = ZmqCoordinatorTransport::open(
      context_,
      {.listen = endpoint, .key = node_.keys->secret(), .admission = &node_.keys->admission()});
  if (!opened) return std::unexpected(opened.error());
  sockets_ = std::move(*opened);
  bound_ = sockets_->endpoint().text();
  return {};
}

void PublicEndpoint::serve() {
  redirector_.emplace(std::move(sockets_), [this](const SwarmId& swarm) { return locate(swarm); });
}

std::optional<SwarmLocation> PublicEndpoint::locate(const SwarmId& swarm) const {
  Directory& directory = *node_.directory;
  SwarmLocation location;
  location.nodes.push_back(node_.advertised(bound_));
  const std::shared_ptr<const ClusterView> view = directory.view();
  for (const NodeRow& node : view->nodes)
    if (node.alive && node.address != location.nodes.front())
      location.nodes.push_back(node.address);
  if (const Status database = directory.check_database(); !database) {
    location.reason = database.error().text;
    return location;
  }
  const std::optional<Result<Placement>> found = directory.route(swarm);
  if (!found) return std::nullopt;
  const Result<Placement>& placement = *found;
  if (!placement) {
    location.reason = placement.error().text;
  } else if (const Result<ShardRow> row = directory.find_owner(placement->shard)) {
    location.owner = row->address;
    // Clients follow only a higher term, so it must also rise when the name changes shards.
    // Nodes of schema version 1 announce the plain term, but no swarm moves while they run.
    const std::int64_t offset = view->upgrading ? 0 : placement->assigned;
    location.term = static_cast<std::uint64_t>(row->term + offset);
  } else {
    location.reason = row.error().text;
  }
  return location;
}

}  // namespace waggle::cluster
