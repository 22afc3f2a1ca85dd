#include "cluster/node_setup.h"

#include <cerrno>
#include <filesystem>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include "cluster/postgres/schema.h"
#include "cluster/security.h"
#include "cluster/sleep.h"
#include "memory/database/store_directory.h"
#include "memory/replicated/record_sealer.h"
#include "memory/store_format.h"
#include "protocol/message.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/system_clock.h"
#include "runtime/server/server_keys.h"
#include "runtime/store_key_file.h"

namespace waggle::cluster {
namespace {

constexpr Millis kNamePoll{100};
constexpr Millis kNameGrace{500};

bool is_specific_address(const std::string& host) {
  return host != "0.0.0.0" && host.find_first_not_of("0123456789.") == std::string::npos;
}

Status prepare_directory(const std::filesystem::path& path) {
  if (path.empty())
    return failed(Code::kRejected, "a cluster node needs a data directory; omit --memory");
  std::error_code error;
  if (std::filesystem::exists(path / StoreDirectory::kDatabase, error))
    return failed(Code::kRejected,
                  path.string() +
                      ": holds a single coordinator's store; copy it into the cluster with `waggle "
                      "cluster import`, and give the node an empty directory");
  if (std::filesystem::is_directory(path, error) || mkdir(path.c_str(), 0700) == 0) return {};
  return failed(Code::kRejected, system_text(path, "cannot create the directory", errno));
}

// Schema version 1 let swarms have the names that now address shards.
Status report_reserved_names(Catalog& catalog, const NodeContext& node) {
  const auto placements = catalog.read_placements();
  if (!placements) return std::unexpected(placements.error());
  for (const auto& [swarm, placement] : *placements)
    if (placement.live && shard_named(swarm))
      node.alarm(fmt::format(
          "the swarm name '{}' is now reserved; if that swarm holds data, recover it with `waggle "
          "cluster snapshot FILE --shard {}`",
          swarm.value(), placement.shard));
  return {};
}

}  // namespace

Result<std::string> advertised_host(const ClusterOptions& cluster, const Endpoint& listen) {
  if (listen.kind != Endpoint::Kind::kTcp)
    return failed(Code::kRejected, "a cluster node must listen on a tcp:// address");
  std::string host = cluster.advertise.empty() ? listen.host : cluster.advertise;
  if (host == "*" || host == "0.0.0.0" || host == "[::]")
    return failed(Code::kRejected,
                  fmt::format("clients cannot be redirected to '{}'; name this machine with "
                              "--cluster-advertise HOST",
                              host));
  return host;
}

Result<NodeContext> prepare_node(const ClusterOptions& cluster,
                                 const CoordinatorRuntimeOptions& runtime, const Endpoint& listen) {
  const Result<std::string> host = advertised_host(cluster, listen);
  if (!host) return std::unexpected(host.error());
  const auto keys = ServerKeys::open(runtime.key, runtime.authorized_keys, runtime.on_access);
  if (!keys) return std::unexpected(keys.error());
  const Result<StoreKeyPtr> store_key = read_store_key(runtime.store_key);
  if (!store_key) return std::unexpected(store_key.error());
  if (const Status ready = prepare_directory(runtime.data); !ready)
    return std::unexpected(ready.error());
  const Result<ClusterIdentity> identity = ensure_cluster(cluster, key_fingerprint(*store_key));
  if (!identity) return std::unexpected(identity.error());

  NodeContext node{cluster, runtime, identity->address, *store_key, *keys, nullptr};
  node.cluster.advertise = *host;
  if (*host != listen.host && is_specific_address(*host) && is_specific_address(listen.host))
    node.alarm(fmt::format(
        "this node listens on {} but advertises {}; unless that address is translated, no client "
        "or node can reach its shards",
        listen.host, *host));
  node.runtime.store_key.clear();  // a takeover must not depend on reading the file again
  node.directory = std::make_unique<Directory>(node.database, node.lease(), runtime.on_alarm);
  return node;
}

NodeVersion own_version() {
  return {WAGGLE_VERSION, kProtocolVersion, kStoreFormat};
}

Status check_running_versions(Catalog& catalog, const NodeRow& self) {
  const Result<ClusterView> view = catalog.read_view();
  if (!view) return std::unexpected(view.error());
  const auto numbers = [](const NodeVersion& one) { return std::pair(one.protocol, one.format); };
  const auto text = [](const NodeVersion& one) {
    return fmt::format("Waggle {} (protocol {}{})", one.program, one.protocol,
                       one.format == 0 ? "" : fmt::format(", store format {}", one.format));
  };
  for (const NodeRow& other : view->nodes) {
    const bool is_predecessor = other.name == self.name && other.address == self.address;
    if (!other.alive || is_predecessor || numbers(other.version) == numbers(self.version)) continue;
    return failed(Code::kUnsupported,
                  fmt::format("node '{}' runs {}, and this node {}; {}", other.name,
                              text(other.version), text(self.version),
                              numbers(other.version) > numbers(self.version)
                                  ? "upgrade this node"
                                  : "to upgrade the others, save a snapshot, stop all nodes, and "
                                    "then start the new ones"));
  }
  return {};
}

Status claim_name(Catalog& catalog, const NodeRow& self, Millis lease) {
  const Instant deadline = monotonic_now() + lease + kNameGrace;
  while (true) {
    const bool last_try = monotonic_now() >= deadline;
    const Result<ClusterView> view = catalog.read_view();
    if (!view) return std::unexpected(view.error());
    const NodeRow* other = view->find_node(self.name);
    if (other == nullptr || !other->alive || other->address == self.address)
      return catalog.remove_node(self.name);
    if (last_try)
      return failed(Code::kRejected,
                    fmt::format("node '{}' is already running at {}; choose another --cluster-node",
                                self.name, other->address));
    sleep_for(kNamePoll, {});
  }
}

NodeSettings settings_of(const NodeContext& node) {
  return {(node.keys->secret() != nullptr ? kSecurityKeys : 0) |
              (node.runtime.core.access != nullptr ? kSecurityAccessRules : 0),
          node.keys->fingerprint(), node.cluster.single_database};
}

Status finish_admission(Connection& database, const NodeContext& node, const NodeRow& self) {
  Catalog catalog(database);
  const NodeSettings own = settings_of(node);
  const Result<std::int64_t> dropped =
      admit_node(database, self, own.security, node.cluster.lower_security);
  if (!dropped) return std::unexpected(dropped.error());
  if (*dropped != 0)
    node.alarm(fmt::format("the cluster no longer requires {}",
                           fmt::join(security_names(*dropped), " and ")));
  const auto others = catalog.read_settings();
  if (!others) return std::unexpected(others.error());
  for (const auto& [name, other] : *others)
    if (other.key != own.key)
      node.alarm(fmt::format(
          "node '{}' does not have the same coordinator key; until all nodes do, a client reaches "
          "only the shards of nodes whose key it has",
          name));
  return report_reserved_names(catalog, node);
}

}  // namespace waggle::cluster
