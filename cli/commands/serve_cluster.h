#pragma once

#include <memory>
#include <string>

#include "base/json/json_document.h"
#include "cli/args/options.h"
#include "cli/config/config.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle::cli {

// A server that listens but does not answer yet, and the two forms of its ready line.
struct OpenedServer {
  std::unique_ptr<Server> server;
  Json ready_json;
  std::string ready_text;
  std::string origin;  // the store's epoch or the cluster's id
};

// Refuses --cluster-* flags without a database, which would silently start a single coordinator.
[[nodiscard]] Status check_cluster_flags(const CommandLine& line, const Config& config);
[[nodiscard]] Result<OpenedServer> open_cluster_node(const cluster::ClusterOptions& settings,
                                                     const CoordinatorRuntimeOptions& options);

}  // namespace waggle::cli
