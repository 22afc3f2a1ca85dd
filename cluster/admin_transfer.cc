// Imports a single coordinator's store into a cluster.

#include <fmt/format.h>

#include "cluster/admin.h"
#include "cluster/capacity.h"
#include "cluster/postgres/catalog.h"
#include "cluster/postgres/migration.h"
#include "cluster/postgres/schema.h"
#include "cluster/postgres/shard_log.h"
#include "memory/replicated/shard_copy.h"
#include "protocol/sessions/shard_name.h"

namespace waggle::cluster {
namespace {

Status check_names_free(Catalog& catalog, const std::vector<SwarmId>& swarms) {
  const auto placements = catalog.read_placements();
  if (!placements) return std::unexpected(placements.error());
  for (const SwarmId& swarm : swarms) {
    const auto found = placements->find(swarm);
    if (found != placements->end() && found->second.live)
      return failed(Code::kConflict,
                    fmt::format("the cluster already has a swarm '{}'; delete it first with "
                                "`waggle swarm rm`",
                                swarm.value()));
  }
  return {};
}

Result<std::int64_t> choose_new_shard(Catalog& catalog, const std::vector<SwarmId>& swarms) {
  const Result<ClusterView> view = catalog.read_view();
  if (!view) return std::unexpected(view.error());
  if (const Status free = check_names_free(catalog, swarms); !free)
    return std::unexpected(free.error());
  if (std::ssize(view->shards) >= kMaxShards)
    return failed(Code::kRejected, "the cluster has reached its limit of shards");
  if (const auto room = check_capacity(catalog, std::ssize(view->shards) + 1, 0); !room)
    return std::unexpected(room.error());
  return std::ssize(view->shards);
}

}  // namespace

Result<ImportedShard> import_store(const ClusterOptions& options, const StoreKeyPtr& key,
                                   const std::string& path, const StoreKeyPtr& source_key) {
  const Result<ImportSource> source = open_import_source(path, source_key);
  if (!source && source_key && open_import_source(path, nullptr))
    return failed(Code::kRejected, path + ": is not encrypted; add --plain to import it anyway");
  if (!source) return std::unexpected(source.error());
  for (const SwarmId& swarm : source->swarms)
    if (shard_named(swarm))
      return failed(Code::kRejected,
                    fmt::format("the swarm name '{}' is reserved in a cluster; serve the store and "
                                "delete that swarm with `waggle swarm rm`",
                                swarm.value()));
  const Result<ClusterIdentity> identity = ensure_cluster(options, key_fingerprint(key));
  if (!identity) return std::unexpected(identity.error());
  if (identity->schema_version < kSchemaVersion)
    return failed(Code::kRejected,
                  "the cluster's schema is from an earlier Waggle; upgrade its nodes first");
  const DatabaseAddress& address = identity->address;
  Connection database(address);
  Catalog catalog(database);
  const Result<std::int64_t> shard = choose_new_shard(catalog, source->swarms);
  if (!shard) return std::unexpected(shard.error());
  ShardLog log(database, *shard);
  const Result<std::int64_t> id = log.new_checkpoint_id();
  if (!id) return std::unexpected(id.error());

  CheckpointInfo checkpoint{.id = *id, .seq = ImportSource::kSeq};
  const auto upload = [&](std::int64_t part, std::string_view body) {
    checkpoint.size += std::ssize(body);
    return log.write_part(*id, part, body);
  };
  Status done = source->dump(RecordSealer(address.cluster_id, *shard, key), *id, upload);
  if (done) done = catalog.add_shard(*shard, checkpoint, source->swarms, source->deleted_swarms);
  if (!done) return std::unexpected(done.error());
  return ImportedShard{*shard, source->swarms.size()};
}

}  // namespace waggle::cluster
