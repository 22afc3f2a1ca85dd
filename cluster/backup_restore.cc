// A restore creates the cluster with kRestoringFingerprint, which no node's key matches. It uploads
// a checkpoint for each shard, and then one statement adds all shards and sets the real
// fingerprint.

#include <utility>

#include "base/json/json_document.h"
#include "cluster/backup.h"
#include "cluster/capacity.h"
#include "cluster/postgres/schema.h"
#include "cluster/postgres/shard_log.h"
#include "memory/replicated/snapshot_dump.h"

namespace waggle::cluster {
namespace {

// The new id keeps an earlier restore that is still running from finishing.
constexpr std::string_view kBeginRestore = R"(
    UPDATE waggle.cluster SET id = gen_random_uuid() WHERE key_fingerprint = $1
    RETURNING id, nextval('waggle.checkpoint_id') AS horizon)";

constexpr std::string_view kDeleteAbandonedParts = R"(
    DELETE FROM waggle.checkpoint WHERE (shard, id, part) IN (
      SELECT shard, id, part FROM waggle.checkpoint WHERE id < $1 LIMIT 8)
    RETURNING 1)";

// Generation 1 makes a shard's first owner start a new epoch, and skip the revisions and fencing
// tokens of the lost history. Shards that are added later need that too, because they may get the
// names of lost swarms. Placements get the current time, so that clients follow the new owners.
// It is safe to repeat.
constexpr std::string_view kFinishRestore = R"(
    WITH opened AS (
      UPDATE waggle.cluster SET key_fingerprint = $2, security = $3, first_generation = 1
      WHERE id = $1 RETURNING 1),
    placed AS (
      INSERT INTO waggle.placement (swarm, shard, state)
      SELECT swarm, shard, coalesce(state, 'live')
      FROM opened, jsonb_to_recordset($4::jsonb) AS saved (swarm text, shard int8, state text)
      ON CONFLICT DO NOTHING),
    added AS (
      INSERT INTO waggle.shard
        (id, generation, checkpoint, seq, confirmed, floor, checkpoint_seq, checkpoint_size)
      SELECT shard, 1, checkpoint, $6, $6, $6, $6, size
      FROM opened, jsonb_to_recordset($5::jsonb) AS saved (shard int8, checkpoint int8, size int8)
      ORDER BY shard ON CONFLICT DO NOTHING)
    SELECT FROM opened)";

std::unexpected<Error> database_not_empty() {
  return failed(Code::kConflict,
                "the database already holds a cluster; restore into an empty database, before any "
                "node starts on it");
}

Result<DatabaseAddress> begin_restore(const ClusterOptions& options) {
  Result<ClusterIdentity> identity = ensure_cluster(options, kRestoringFingerprint);
  if (!identity && identity.error().code == Code::kDenied) return database_not_empty();
  if (!identity) return std::unexpected(identity.error());
  identity->address.cluster_id.clear();  // it is about to change
  Connection database(identity->address);
  const Result<SqlRows> begun = database.commit(kBeginRestore, {Bytea{kRestoringFingerprint}});
  if (!begun) return std::unexpected(begun.error());
  if (begun->size() == 0) return database_not_empty();
  identity->address.cluster_id = begun->text(0, "id");
  while (true) {
    const auto deleted = database.follow_up(kDeleteAbandonedParts, {begun->number(0, "horizon")});
    if (!deleted) return std::unexpected(deleted.error());
    if (deleted->size() == 0) return identity->address;
  }
}

Result<CheckpointInfo> upload_saved_shard(ShardLog log, const RecordSealer& sealer,
                                          const std::string& file, const StoreKeyPtr& file_key,
                                          const ClusterManifest::Shard& saved) {
  SnapshotInput input;
  if (const Status opened = input.open(file, file_key, saved.range); !opened)
    return std::unexpected(opened.error());
  const Result<std::int64_t> id = log.new_checkpoint_id();
  if (!id) return std::unexpected(id.error());
  CheckpointInfo checkpoint{.id = *id};
  SnapshotReader reader(file, input.source());
  Status uploaded;  // kept apart, because the reader would blame the file
  const Status read = dump_snapshot(reader, sealer, *id, [&](auto part, auto body) {
    checkpoint.size += std::ssize(body);
    return uploaded = log.write_part(*id, part, body);
  });
  if (!read) return std::unexpected(uploaded ? read.error() : uploaded.error());
  if (reader.summary().digest == saved.digest) return checkpoint;
  return failed(Code::kCorrupt, file + ": changed while it was read; restore again");
}

}  // namespace

Result<RestoredCluster> restore_cluster(const ClusterOptions& options, const StoreKeyPtr& key,
                                        const std::string& file, const StoreKeyPtr& file_key) {
  Result<ClusterSnapshot> snapshot = check_cluster_snapshot(file, file_key);
  if (!snapshot) return std::unexpected(snapshot.error());
  const ClusterManifest& manifest = snapshot->manifest;
  const Result<DatabaseAddress> address = begin_restore(options);
  if (!address) return std::unexpected(address.error());
  Connection database(*address);
  Catalog catalog(database);
  if (const auto room = check_capacity(catalog, std::ssize(manifest.shards), 0); !room)
    return std::unexpected(room.error());

  Json shards{Json::Array{}};
  for (std::int64_t shard = 0; shard < std::ssize(manifest.shards); ++shard) {
    const auto checkpoint = upload_saved_shard({database, shard}, {address->cluster_id, shard, key},
                                               file, file_key, manifest.shards[shard]);
    if (!checkpoint) return std::unexpected(checkpoint.error());
    shards.push(Json::object(
        {{"shard", shard}, {"checkpoint", checkpoint->id}, {"size", checkpoint->size}}));
  }
  const Result<SqlRows> added = database.commit(
      kFinishRestore, {address->cluster_id, Bytea{key_fingerprint(key)}, manifest.security,
                       manifest.placements, shards.dump(), ImportSource::kSeq});
  if (!added)
    return failed(
        added.error().code,
        added.error().text + "; restore again unless `waggle cluster status` lists shards");
  if (added->size() == 0)
    return failed(Code::kConflict, "another restore into this database has replaced this one");
  return RestoredCluster{address->cluster_id, *std::move(snapshot)};
}

}  // namespace waggle::cluster
