#include "cluster/public_endpoint.h"

#include <utility>

#include "runtime/server/server_keys.h"

namespace waggle::cluster {

Status PublicEndpoint::listen(const Endpoint& endpoint) {
  node_.keys->admit_nodes();
  handler_ = node_.keys->guard(context_);
  auto opened =
      ZmqCoordinatorTransport::open(context_, {.listen = endpoint,
                                               .local = &local_,
                                               .key = node_.keys->secret(),
                                               .admission = &node_.keys->admission(),
                                               .relays = {.accepted = node_.runtime.accept_relays,
                                                          .redirects = true,
                                                          .on_refusal = node_.runtime.on_alarm},
                                               .users = node_.runtime.users});
  if (!opened) return std::unexpected(opened.error());
  sockets_ = std::move(*opened);
  bound_ = sockets_->endpoint().text();
  return {};
}

void PublicEndpoint::serve() {
  redirector_.emplace(context_, std::move(sockets_), node_.keys->secret(),
                      [this](const SwarmId& swarm) { return locate(swarm); });
  serving_ = true;
}

std::unique_ptr<LocalPort> PublicEndpoint::open_port(IdentityPtr who) {
  return local_.open_as(std::move(who));
}

void PublicEndpoint::add_metrics(MetricSet& metrics) const {
  if (!serving_) return;
  const Forwarder& forwarder = redirector_->forwarder();
  metrics.gauge("waggle_cluster_forwarded_clients", "Clients that this node forwards to an owner.",
                forwarder.clients());
  metrics.counter("waggle_cluster_forwarded_messages_total",
                  "Messages that this node has forwarded, in both directions.",
                  forwarder.messages());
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
    location.term = static_cast<std::uint64_t>(row->term + placement->assigned);
  } else {
    location.reason = row.error().text;
  }
  return location;
}

}  // namespace waggle::cluster
