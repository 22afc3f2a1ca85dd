#pragma once

// A member of a cluster; see docs/operate/cluster.md. It keeps a copy of every shard, owns some of
// them, and redirects clients from its listen address to the owner of their swarm.

#include <memory>

#include "cluster/options.h"
#include "runtime/server/coordinator_runtime.h"
#include "runtime/server/server.h"

namespace waggle::cluster {

class Node : public Server {
 public:
  // Creates the cluster if necessary and joins it. The node takes no shard before run().
  [[nodiscard]] static Result<std::unique_ptr<Node>> open(const ClusterOptions& cluster,
                                                          const CoordinatorRuntimeOptions& runtime);

  [[nodiscard]] virtual std::string name() const = 0;
  [[nodiscard]] virtual std::string cluster_id() const = 0;
  // Call after set_access(), so that `waggle cluster status` compares the new rules.
  virtual void set_rules_digest(const Hash128& digest) = 0;
};

}  // namespace waggle::cluster
