#pragma once

// The checks that a node passes before it joins.

#include "cluster/node_context.h"
#include "cluster/postgres/catalog.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cluster {

// The host to which clients of this node are redirected.
[[nodiscard]] Result<std::string> advertised_host(const ClusterOptions& cluster,
                                                  const Endpoint& listen);

// Validates the settings, reads the keys and creates the schema. Leaves the default name open,
// since it depends on the port.
[[nodiscard]] Result<NodeContext> prepare_node(const ClusterOptions& cluster,
                                               const CoordinatorRuntimeOptions& runtime,
                                               const Endpoint& listen);

[[nodiscard]] NodeVersion own_version();
// Fails with kUnsupported if a running node has another protocol number or store format.
[[nodiscard]] Status check_running_versions(Catalog& catalog, const NodeRow& self);

// Takes the name over from an earlier process. Fails if another live node keeps using it.
[[nodiscard]] Status claim_name(Catalog& catalog, const NodeRow& self, Millis lease);

[[nodiscard]] NodeSettings settings_of(const NodeContext& node);
// Refuses a node that is less protected than the cluster. Otherwise it migrates the schema, records
// the node's protections and warns of a different key. A migration cannot be undone, so this must
// follow all other checks.
[[nodiscard]] Status finish_admission(Connection& database, const NodeContext& node,
                                      const NodeRow& self);

}  // namespace waggle::cluster
