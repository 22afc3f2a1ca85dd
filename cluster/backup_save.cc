#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <sys/stat.h>

#include "cluster/backup.h"
#include "cluster/catch_up.h"
#include "cluster/postgres/catalog.h"
#include "cluster/postgres/schema.h"
#include "memory/database/store_directory.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

// An owner may trim the log or replace the checkpoint during a download. The next attempt continues
// from the copies that are complete.
constexpr int kDownloadAttempts = 20;

// One statement reads the ends of all logs, and one transaction appends a move to both of its logs.
// So every swarm is in exactly one of the copies. Schema version 1 has no column `state`.
constexpr std::string_view kChooseMoment = R"(
    SELECT *, (SELECT id FROM waggle.cluster) AS cluster_id, CASE id WHEN 0 THEN (
      SELECT coalesce(jsonb_agg(to_jsonb(p) - 'used' - 'assigned' ORDER BY swarm), '[]')::text
      FROM waggle.placement p WHERE to_jsonb(p) ->> 'state' IS DISTINCT FROM 'reserved')
      END AS placements
    FROM waggle.shard ORDER BY id)";

// A replaced primary still answers reads, but it has no replica that would confirm a write.
Status confirm_primary(Connection& database) {
  const Status confirmed = database.confirm_reads();
  if (confirmed) return {};
  return failed(confirmed.error().code,
                fmt::format("cannot confirm that this server is the current primary ({}); add "
                            "--cluster-single-database to save what it holds anyway",
                            confirmed.error().text));
}

Status check_for_loss(const ShardRow& row, const SnapshotRequest& request) {
  if (!row.loss.empty()) return request.on_loss(row.loss);
  if (row.id >= std::ssize(request.earlier_shards)) return {};
  const ClusterManifest::Shard& saved = request.earlier_shards[row.id];
  if (std::pair(row.generation, row.seq) >= std::pair(saved.generation, saved.seq)) return {};
  return request.on_loss(
      fmt::format("the database lost writes of shard {} that the last snapshot has; recover it, or "
                  "restart one node with --accept-rollback",
                  row.id));
}

// Local copies of the shards at one moment, and the file that they are saved to.
class ClusterDownload {
 public:
  // Borrows both.
  ClusterDownload(const ClusterOptions& options, const SnapshotRequest& request)
      : options_(options), request_(request) {}
  ~ClusterDownload() { remove_copies(); }

  // Downloads one shard, or all of them.
  Status run(std::optional<std::int64_t> only);
  Result<CheckedSnapshot> save_one(std::int64_t shard);
  Result<ClusterSnapshot> save_all();

 private:
  Status reset_copies() const;
  void remove_copies() const;
  Result<std::unique_ptr<ShardCopy>> open_copy(std::int64_t shard) const;
  Status download_with_retries(Connection& database, Dialer& dialer,
                               std::optional<std::int64_t> only);
  Status choose_moment(Connection& database, std::int64_t needed_shard);
  // Fails with kNotFound if another attempt may succeed.
  Status download(Connection& database, const ShardRow& row) const;
  Status write(std::string_view bytes);
  Result<SnapshotSummary> write_shard(std::int64_t shard);

  const ClusterOptions& options_;
  const SnapshotRequest& request_;
  SnapshotFile file_;
  std::uint64_t written_ = 0;
  std::string copies_;  // a directory, which the lock on the file also protects
  ClusterManifest manifest_;
  std::vector<ShardRow> shards_;
};

Status ClusterDownload::run(std::optional<std::int64_t> only) {
  Result<ClusterIdentity> identity = find_cluster(options_);
  if (!identity) return std::unexpected(identity.error());
  if (Status same = identity->check_key(key_fingerprint(request_.key)); !same) return same;
  if (Status opened = file_.open(request_.file, request_.replace); !opened) return opened;
  copies_ = file_.part() + ".shards";
  if (Status empty = reset_copies(); !empty) return empty;  // a killed process leaves its copies
  // Unlike other commands, a snapshot relies on the checks for synchronous replication.
  identity->address.single_database = options_.single_database;
  if (!request_.cluster_id.empty()) identity->address.cluster_id = request_.cluster_id;
  Connection database(identity->address);
  database.abandon_on(request_.stop);
  const Result<std::int64_t> security = Catalog(database).read_security();
  if (!security) return std::unexpected(security.error());
  manifest_.cluster = identity->address.cluster_id;
  manifest_.security = *security;
  return download_with_retries(database, *identity->address.dialer, only);
}

Status ClusterDownload::download_with_retries(Connection& database, Dialer& dialer,
                                              std::optional<std::int64_t> only) {
  Instant outage_start = monotonic_now();
  for (int attempts = 0;;) {
    Status done = choose_moment(database, only.value_or(0));
    if (done) {
      for (const ShardRow& row : shards_)
        if (done && only.value_or(row.id) == row.id) done = download(database, row);
      if (done || ++attempts == kDownloadAttempts) return done;
      outage_start = monotonic_now();
      if (done.error().code == Code::kNotFound) continue;
    }
    if (!database.interrupted() || !dialer.await_retry(outage_start, done.error(), request_.stop))
      return done;
    // The next server may lack entries of these copies, which catch_up() would record as a loss.
    if (Status empty = reset_copies(); !empty) return empty;
  }
}

Status ClusterDownload::reset_copies() const {
  remove_copies();
  if (mkdir(copies_.c_str(), S_IRWXU) == 0) return {};
  return failed(Code::kUnavailable, system_text(copies_, "cannot create the directory", errno));
}

void ClusterDownload::remove_copies() const {
  if (std::error_code ignored; !copies_.empty()) std::filesystem::remove_all(copies_, ignored);
}

// Only one copy is open at a time, which bounds the memory.
Result<std::unique_ptr<ShardCopy>> ClusterDownload::open_copy(std::int64_t shard) const {
  return ShardCopy::open(fmt::format("{}/{}", copies_, shard),
                         {manifest_.cluster, shard, request_.key}, request_.key);
}

Status ClusterDownload::choose_moment(Connection& database, std::int64_t needed_shard) {
  const Result<SqlRows> rows = database.query(kChooseMoment);
  if (!rows) return std::unexpected(rows.error());
  shards_.clear();
  for (int row = 0; row < rows->size(); ++row) shards_.push_back(shard_row(*rows, row));
  if (static_cast<std::size_t>(needed_shard) >= shards_.size())
    return failed(Code::kNotFound, fmt::format("the cluster has no shard {}", needed_shard));
  // The connection checked the id only when it was opened.
  if (rows->text(0, "cluster_id") != manifest_.cluster)
    return failed(Code::kUnavailable, "cannot use the database: it holds a different cluster");
  manifest_.placements = rows->text(0, "placements");
  return options_.single_database ? Status() : confirm_primary(database);
}

Status ClusterDownload::download(Connection& database, const ShardRow& row) const {
  if (Status complete = check_for_loss(row, request_); !complete) return complete;
  // The log grows to about this size before the next checkpoint.
  const std::int64_t log_bytes = std::max(row.checkpoint.size, options_.checkpoint_bytes);
  if (Status room = request_.before_write(row.checkpoint.size + log_bytes); !room) return room;
  const auto copy = open_copy(row.id);
  if (!copy) return std::unexpected(copy.error());
  ShardLog log(database, row.id);
  // The last entry may have been acknowledged already, so it is included.
  Status current = catch_up(log, row, row.seq, **copy, &ShardCopy::clear);
  if (!current && current.error().code == Code::kNotFound)
    if (Status cleared = (*copy)->clear(); !cleared) return cleared;
  return current;
}

Status ClusterDownload::write(std::string_view bytes) {
  if (request_.stop.stop_requested()) return failed(Code::kUnavailable, "the snapshot was stopped");
  if (Status room = request_.before_write(bytes.size()); !room) return room;
  written_ += bytes.size();
  return file_.write(bytes);
}

Result<SnapshotSummary> ClusterDownload::write_shard(std::int64_t shard) {
  const auto copy = open_copy(shard);
  if (!copy) return std::unexpected(copy.error());
  // Opening a damaged copy empties it or drops its last entries.
  if ((*copy)->position().seq != shards_.at(shard).seq)
    return failed(Code::kUnavailable, copies_ + ": a temporary copy lost writes; check the disk");
  return (*copy)->snapshot(request_.stamp, std::bind_front(&ClusterDownload::write, this));
}

Result<CheckedSnapshot> ClusterDownload::save_one(std::int64_t shard) {
  if (const auto written = write_shard(shard); !written) return std::unexpected(written.error());
  Result<CheckedSnapshot> checked = check_snapshot(file_.part(), request_.key, request_.stop);
  if (!checked) return checked;
  if (const Status kept = file_.finish(); !kept) return std::unexpected(kept.error());
  return checked;
}

Result<ClusterSnapshot> ClusterDownload::save_all() {
  if (const Status begun = write(kClusterSnapshotMagic); !begun)
    return std::unexpected(begun.error());
  for (const ShardRow& row : shards_) {
    const std::uint64_t offset = written_;
    const Result<SnapshotSummary> summary = write_shard(row.id);
    if (!summary) return std::unexpected(summary.error());
    manifest_.shards.push_back(
        {{offset, written_ - offset}, summary->digest, row.generation, row.seq});
  }
  const Status ended = write_manifest(manifest_, request_.stamp, request_.key,
                                      std::bind_front(&ClusterDownload::write, this));
  if (!ended) return std::unexpected(ended.error());
  auto checked = check_cluster_snapshot(file_.part(), request_.key, request_.stop);
  if (!checked) return checked;
  if (const Status kept = file_.finish(); !kept) return std::unexpected(kept.error());
  return checked;
}

}  // namespace

Result<ClusterSnapshot> save_cluster(const ClusterOptions& options,
                                     const SnapshotRequest& request) {
  ClusterDownload download(options, request);
  if (const Status done = download.run(std::nullopt); !done) return std::unexpected(done.error());
  return download.save_all();
}

Result<CheckedSnapshot> save_shard(const ClusterOptions& options, std::int64_t shard,
                                   const SnapshotRequest& request) {
  ClusterDownload download(options, request);
  if (const Status done = download.run(shard); !done) return std::unexpected(done.error());
  return download.save_one(shard);
}

}  // namespace waggle::cluster
