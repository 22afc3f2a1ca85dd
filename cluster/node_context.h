#pragma once

// What the shards of one node share. The fields are fixed before any shard starts.

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/copy_registry.h"
#include "cluster/directory.h"
#include "cluster/options.h"
#include "cluster/postgres/database_origin.h"
#include "cluster/readiness.h"
#include "memory/encryption/store_key.h"
#include "memory/replicated/shard_copy.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle {
class ServerKeys;
}

namespace waggle::cluster {

struct NodeContext {
  ClusterOptions cluster;  // with the node's name and host filled in
  CoordinatorRuntimeOptions runtime;
  DatabaseAddress database;
  StoreKeyPtr store_key;
  std::shared_ptr<ServerKeys> keys;
  std::unique_ptr<Directory> directory;
  std::unique_ptr<CopyRegistry> copies = std::make_unique<CopyRegistry>();
  std::unique_ptr<DatabaseOrigin> origin = std::make_unique<DatabaseOrigin>();
  std::unique_ptr<Readiness> readiness{};

  [[nodiscard]] Millis lease() const { return {cluster.lease_millis}; }
  [[nodiscard]] std::string shard_path(std::int64_t shard) const {
    return runtime.data + "/shard-" + std::to_string(shard);
  }
  // The address under which clients reach a bound endpoint.
  [[nodiscard]] std::string advertised(const std::string& endpoint) const {
    return "tcp://" + cluster.advertise + endpoint.substr(endpoint.rfind(':'));
  }
  // Empties a copy after an accepted rollback. It may be the only one with the lost writes.
  [[nodiscard]] Status set_aside(ShardCopy& copy) const {
    const Result<std::string> path = copy.set_aside();
    if (!path) return std::unexpected(path.error());
    alarm(
        "this node's copy from before the rollback is kept in '" + *path +
        "'; to read the lost writes, run `waggle serve --accept-rollback` on it without --cluster");
    return {};
  }
  void alarm(const std::string& text) const {
    if (runtime.on_alarm) runtime.on_alarm(text);
  }
  void inform(const std::string& text) const {
    if (runtime.on_alarm_over) runtime.on_alarm_over(text);
  }
};

}  // namespace waggle::cluster
