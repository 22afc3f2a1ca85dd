#pragma once

// Every node may come to serve every swarm, so the cluster records which protections its nodes have
// and refuses a node that lacks one.
//
// It also records the digests of its guards: the policies, schemas, access rules and authorized
// keys that are in force. Only a node that has one can change it. A node that lacks any cannot
// start or take a shard, so a takeover does not undo a change.

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/postgres/catalog.h"
#include "cluster/view.h"

namespace waggle::cluster {

// The bits of NodeSettings::security. The numbers are stored.
inline constexpr std::int64_t kSecurityKeys = 1;
inline constexpr std::int64_t kSecurityAccessRules = 2;

// "keys" and "access_rules".
[[nodiscard]] std::vector<std::string> security_names(std::int64_t security);

[[nodiscard]] Digests guards_in(const Digests& digests);
[[nodiscard]] std::string lacks_guards_text(const std::vector<std::string>& settings);

// Adds the node's protections and guards to those of the cluster. If it lacks one, this fails with
// kDenied or, with `lower`, drops it from the record. Returns the protections that were dropped.
//
// A cluster without a record may require all of them. The schema is migrated, and the version
// recorded, only for a node that is admitted.
[[nodiscard]] Result<std::int64_t> admit_node(Connection& database, const NodeRow& node,
                                              std::int64_t security, bool lower);

}  // namespace waggle::cluster
