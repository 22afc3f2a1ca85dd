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
#include "memory/snapshot/erasures.h"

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
// A repetition keeps the settings that nodes have changed since.
constexpr std::string_view kFinishRestore = R"(
    WITH opened AS (
      UPDATE waggle.cluster
      SET key_fingerprint = $2, first_generation = greatest(first_generation, 1),
          security = CASE key_fingerprint WHEN $2 THEN security ELSE $3 END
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

// Only the last statement can complete a restore, so an earlier failure leaves no doubt.
std::unexpected<Error> restore_not_finished(const Error& error) {
  if (error.code != Code::kUnknown && error.code != Code::kUnavailable)
    return std::unexpected(error);
  const std::string cause = error.text.substr(0, error.text.rfind(unconfirmed({}).text));
  return failed(Code::kUnavailable,
                cause + "; the cluster was not restored, so run the command again");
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
    const auto deleted = database.query(kDeleteAbandonedParts, {begun->number(0, "horizon")});
    if (!deleted) return std::unexpected(deleted.error());
    if (deleted->size() == 0) return identity->address;
  }
}

Result<CheckpointInfo> upload_saved_shard(ShardLog log, const RecordSealer& sealer,
                                          SnapshotInput& input, const ClusterManifest::Shard& saved,
                                          const LaterErasures& erasures) {
  if (const Status found = input.select(saved.range); !found) return std::unexpected(found.error());
  const Result<std::int64_t> id = log.new_checkpoint_id();
  if (!id) return std::unexpected(id.error());
  CheckpointInfo checkpoint{.id = *id};
  SnapshotReader reader(input.name(), input.source());
  Status uploaded;  // kept apart, because the reader would blame the file
  const Status read = dump_snapshot(reader, erasures, sealer, *id, [&](auto part, auto body) {
    checkpoint.size += std::ssize(body);
    return uploaded = log.write_part(*id, part, body);
  });
  if (!read) return std::unexpected(uploaded ? read.error() : uploaded.error());
  if (reader.summary().digest == saved.digest) return checkpoint;
  return failed(Code::kCorrupt, input.name() + ": changed while it was read; restore again");
}

}  // namespace

Result<RestoredCluster> restore_cluster(const ClusterOptions& options, const StoreKeyPtr& key,
                                        const std::string& file, const StoreKeyPtr& file_key) {
  SnapshotInput input;
  if (const Status opened = input.open(file, file_key); !opened)
    return std::unexpected(opened.error());
  Result<ClusterSnapshot> snapshot = check_cluster_snapshot(input);
  if (!snapshot) return std::unexpected(snapshot.error());
  for (CheckedSnapshot& shard : snapshot->shards)
    if (const Status found = find_later_erasures(file, {file_key, key}, shard); !found)
      return std::unexpected(found.error());
  const ClusterManifest& manifest = snapshot->manifest;
  const Result<DatabaseAddress> address = begin_restore(options);
  if (!address) return restore_not_finished(address.error());
  Connection database(*address);
  Catalog catalog(database);
  if (const auto room = check_capacity(catalog, std::ssize(manifest.shards), 0); !room)
    return restore_not_finished(room.error());

  Json shards{Json::Array{}};
  for (std::int64_t shard = 0; shard < std::ssize(manifest.shards); ++shard) {
    const auto checkpoint =
        upload_saved_shard({database, shard}, {address->cluster_id, shard, key}, input,
                           manifest.shards[shard], snapshot->shards[shard].erasures);
    if (!checkpoint) return restore_not_finished(checkpoint.error());
    shards.push(Json::object(
        {{"shard", shard}, {"checkpoint", checkpoint->id}, {"size", checkpoint->size}}));
  }
  const Result<SqlRows> added = database.commit(
      kFinishRestore, {address->cluster_id, Bytea{key_fingerprint(key)}, manifest.security,
                       manifest.placements, shards.dump(), ImportSource::kSeq});
  if (!added && added.error().code == Code::kUnknown) return std::unexpected(added.error());
  if (!added) return restore_not_finished(added.error());
  if (added->size() == 0)
    return failed(Code::kConflict, "another restore into this database has replaced this one");
  return RestoredCluster{address->cluster_id, *std::move(snapshot)};
}

}  // namespace waggle::cluster
