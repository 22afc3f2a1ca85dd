// Moves data between a cluster and single coordinators.

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include <fmt/format.h>

#include "cluster/admin.h"
#include "cluster/capacity.h"
#include "cluster/catch_up.h"
#include "cluster/postgres/catalog.h"
#include "cluster/postgres/migration.h"
#include "cluster/postgres/schema.h"
#include "memory/database/store_directory.h"
#include "memory/snapshot/snapshot_file.h"
#include "runtime/shard/shard_name.h"

namespace waggle::cluster {
namespace {

// The owner may trim the log or replace the checkpoint during a download.
constexpr int kDownloadAttempts = 5;

Status check_names_free(Catalog& catalog, const std::vector<SwarmId>& swarms, bool upgrading) {
  const auto placements = catalog.read_placements();
  if (!placements) return std::unexpected(placements.error());
  for (const SwarmId& swarm : swarms) {
    const auto found = placements->find(swarm);
    if (found == placements->end()) continue;
    if (found->second.live)
      return failed(Code::kConflict,
                    fmt::format("the cluster already has a swarm '{}'; delete it first with "
                                "`waggle swarm rm`",
                                swarm.value()));
    if (upgrading)
      return failed(Code::kConflict,
                    fmt::format("nodes of an earlier version still know the name '{}'; upgrade "
                                "all nodes first",
                                swarm.value()));
  }
  return {};
}

Result<std::int64_t> choose_new_shard(Catalog& catalog, const std::vector<SwarmId>& swarms) {
  const Result<ClusterView> view = catalog.read_view();
  if (!view) return std::unexpected(view.error());
  if (const Status free = check_names_free(catalog, swarms, view->upgrading); !free)
    return std::unexpected(free.error());
  if (std::ssize(view->shards) >= kMaxShards)
    return failed(Code::kRejected, "the cluster has reached its limit of shards");
  if (const auto room = check_capacity(catalog, std::ssize(view->shards) + 1, 0); !room)
    return std::unexpected(room.error());
  return std::ssize(view->shards);
}

// A replaced primary still answers reads, but it has no replica that would confirm a write.
Status confirm_primary(Connection& database) {
  const Status confirmed = database.confirm_reads();
  if (confirmed) return {};
  return failed(confirmed.error().code,
                fmt::format("cannot confirm that this server is the current primary ({}); add "
                            "--cluster-single-database to save what it holds anyway",
                            confirmed.error().text));
}

Status download_snapshot(const ClusterOptions& options, const DatabaseAddress& address,
                         const ShardSnapshotRequest& request, const std::string& scratch,
                         SnapshotFile& file) {
  // Unlike other commands, a snapshot relies on the checks for synchronous replication.
  Connection database({address.dialer, options.single_database, address.cluster_id});
  ShardLog log(database, request.shard);
  const RecordSealer sealer(address.cluster_id, request.shard, request.key);
  const auto copy = ShardCopy::open(scratch, sealer, request.key);
  if (!copy) return std::unexpected(copy.error());
  for (int attempt = 1;; ++attempt) {
    const Result<ShardRow> row = log.read_row();
    if (!row) return std::unexpected(row.error());
    if (!options.single_database)
      if (Status primary = confirm_primary(database); !primary) return primary;
    // The last entry may have been acknowledged already, so it is included.
    Status current = catch_up(log, *row, row->seq, **copy, &ShardCopy::clear);
    if (current) break;
    if (current.error().code != Code::kNotFound || attempt == kDownloadAttempts) return current;
    if (Status cleared = (*copy)->clear(); !cleared) return cleared;
  }
  return to_status(
      (*copy)->snapshot(request.stamp, [&](std::string_view bytes) { return file.write(bytes); }));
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
                  "the cluster's schema is from an earlier Waggle; upgrade a node first");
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

Result<SnapshotSummary> save_shard(const ClusterOptions& options,
                                   const ShardSnapshotRequest& request) {
  const Result<ClusterIdentity> identity = find_cluster(options);
  if (!identity) return std::unexpected(identity.error());
  SnapshotFile file;
  Status done = identity->check_key(key_fingerprint(request.key));
  if (done) done = file.open(request.file, request.replace);
  if (!done) return std::unexpected(done.error());

  std::string scratch = request.file + ".copy-XXXXXX";
  if (mkdtemp(scratch.data()) == nullptr)
    return failed(Code::kRejected, system_text(scratch, "cannot create the directory", errno));
  done = download_snapshot(options, identity->address, request, scratch, file);
  std::error_code ignored;
  std::filesystem::remove_all(scratch, ignored);
  if (!done) return std::unexpected(done.error());

  const Result<CheckedSnapshot> checked = check_snapshot(file.part(), request.key);
  if (!checked) return std::unexpected(checked.error());
  if (const Status kept = file.finish(); !kept) return std::unexpected(kept.error());
  return checked->summary;
}

}  // namespace waggle::cluster
