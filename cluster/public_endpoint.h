#pragma once

// A node's listen address, which sends each client to the owner of its swarm.

#include <memory>
#include <optional>
#include <string>

#include "cluster/node_context.h"
#include "io/failover/redirector.h"

namespace waggle::cluster {

class PublicEndpoint {
 public:
  // Borrows the context.
  explicit PublicEndpoint(const NodeContext& node) : node_(node) {}

  // Connections wait from listen() until serve().
  [[nodiscard]] Status listen(const Endpoint& endpoint);
  void serve();
  [[nodiscard]] const std::string& bound() const { return bound_; }

 private:
  [[nodiscard]] std::optional<SwarmLocation> locate(const SwarmId& swarm) const;

  const NodeContext& node_;
  std::string bound_;
  ZmqContext context_;
  std::unique_ptr<ZapHandler> handler_;
  std::unique_ptr<ZmqCoordinatorTransport> sockets_;
  std::optional<Redirector> redirector_;
};

}  // namespace waggle::cluster
