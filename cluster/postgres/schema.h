#pragma once

// Creates and checks the schema `waggle`. A database holds one cluster.

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/options.h"
#include "cluster/postgres/connection.h"

namespace waggle::cluster {

// The key fingerprint of a cluster whose restore has not finished. It is stored.
inline constexpr std::string_view kRestoringFingerprint = "restoring";
inline constexpr const char* kUnfinishedRestore =
    "a restore into this database has not finished; wait for it, or run `waggle cluster restore` "
    "again";

struct ClusterIdentity {
  DatabaseAddress address;      // with the cluster's id
  std::string key_fingerprint;  // empty if the cluster is not encrypted
  std::int64_t schema_version = 0;

  // Fails with kDenied unless the fingerprints match.
  [[nodiscard]] Status check_key(std::string_view fingerprint) const;
};

// Fails with kNotFound if the database holds no cluster. The schema may be of an earlier version.
[[nodiscard]] Result<ClusterIdentity> find_cluster(const ClusterOptions& options);
// Creates the cluster if necessary; an existing one keeps its schema version. Refuses another key,
// and a database that could lose commits.
[[nodiscard]] Result<ClusterIdentity> ensure_cluster(const ClusterOptions& options,
                                                     std::string_view fingerprint);

}  // namespace waggle::cluster
