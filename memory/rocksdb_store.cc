#include "memory/rocksdb_store.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <optional>
#include <utility>
#include <variant>

#include <sys/statvfs.h>

#include "base/allocator.h"
#include "memory/database/head_marker.h"
#include "memory/database/origin_stamp.h"
#include "memory/database/rocksdb_database.h"
#include "memory/database/rocksdb_external.h"
#include "memory/database/rocksdb_purge.h"
#include "memory/database/store_directory.h"
#include "memory/database/unsynced_mark.h"
#include "memory/log/rocksdb_history.h"
#include "memory/log/rocksdb_log_writer.h"
#include "memory/rocksdb_migration.h"
#include "memory/rows/rocksdb_rows.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/erasures.h"
#include "memory/snapshot/rocksdb_snapshot.h"

namespace waggle {
namespace {

constexpr std::size_t kIdleCheckpointBytes = std::size_t{4} << 20;
// How long one call of maintain() goes on while the checkpoints are behind.
constexpr std::chrono::milliseconds kCatchUpTime{200};
constexpr std::uint64_t kQueueReserveBytes = std::uint64_t{64} << 20;
constexpr std::size_t kLargeBatchBytes = std::size_t{32} << 20;
// Released values leave this much above the reserve for the writes that arrive while they are
// deleted.
constexpr std::uint64_t kHeadroomBytes = std::uint64_t{64} << 20;
// Fewer released values than this are not worth deleting early, nor fewer deleted ones a
// compaction.
constexpr std::uint64_t kMinReclaimBytes = std::uint64_t{2} << 20;

std::uint64_t excess_over(std::uint64_t bytes, std::uint64_t limit) {
  return bytes - std::min(bytes, limit);
}

std::size_t logged_bytes(const Batch& batch) {
  std::size_t bytes = 0;
  for (const Row& row : batch.rows)
    if (const auto* logged = std::get_if<LogRow>(&row)) bytes += logged->ops.size();
  return bytes;
}

class Store final : public RocksdbStore {
 public:
  explicit Store(RocksdbOptions options) : options_(std::move(options)) {}
  ~Store() override { close(); }
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  [[nodiscard]] Status open();

  [[nodiscard]] Result<CoordinatorState> load_coordinator(const RecordReceiver& receive) override;
  [[nodiscard]] Result<AgentState> load_agent(const ReplicaReceiver& receive) override;
  [[nodiscard]] CommitResult commit(const Batch& batch) override;
  [[nodiscard]] std::string failure() const override { return failure_; }
  [[nodiscard]] bool in_place() const override {
    return options_.external ? options_.external->in_place() : directory_.in_place();
  }
  [[nodiscard]] Level level() const override {
    return options_.sync ? Level::kDurable : Level::kWritten;
  }
  [[nodiscard]] Result<std::vector<ReceiptRow>> receipts(const ReceiptScan& scan) override;
  [[nodiscard]] Status read_history(const HistoryRead& read, QueryResult& result) override {
    return history_->read(read, result);
  }
  [[nodiscard]] Result<std::string> read_chunk(const ValuePlace& place) override;
  [[nodiscard]] Status queue_chunk(const ChunkRow& row) override;
  [[nodiscard]] Status erase_queued(std::uint64_t first, std::uint64_t end, bool compact) override;
  [[nodiscard]] Status maintain(std::int64_t wall_millis) override;
  void set_disk_low(bool low) override {
    if (log_) log_->set_disk_low(low);
  }
  void set_disk_reserve(std::uint64_t bytes) override { disk_reserve_ = bytes; }
  [[nodiscard]] std::uint64_t reclaimable_bytes() const override {
    if (purges_->is_stalled()) return 0;
    return excess_over(released_bytes_ + purges_->garbage(), 2 * kMinReclaimBytes);
  }
  void expire_fetches(Instant now) override {
    if (log_) log_->values().expire_fetches(now);
  }
  [[nodiscard]] std::string rolled_back() const override { return rolled_back_; }
  [[nodiscard]] bool only_relocated() const override { return only_relocated_; }
  [[nodiscard]] const StoreOrigin& origin() const override { return origin_; }
  [[nodiscard]] bool read_only() const override { return database_->read_only(); }
  [[nodiscard]] Status compact() override { return database_->compact(); }
  [[nodiscard]] Result<SnapshotSummary> snapshot(const SnapshotStamp& stamp,
                                                 const SnapshotSink& sink) override;
  [[nodiscard]] TaskFailures::Causes failing_tasks() const override;
  [[nodiscard]] std::vector<NamedCount> statistics() const override;

 private:
  [[nodiscard]] bool coordinator() const { return options_.kind == StoreKind::kCoordinator; }
  [[nodiscard]] std::string marker_file() const { return directory_.file(StoreDirectory::kMarker); }
  [[nodiscard]] Status open_directory();
  [[nodiscard]] Status make();
  [[nodiscard]] Status open_database();
  [[nodiscard]] Status recover_heads();
  [[nodiscard]] Status update_origin();
  [[nodiscard]] Status recover_batch_count();
  [[nodiscard]] Status open_marker();
  // Writes `batch_`, unless building it failed. False: the store has stopped.
  [[nodiscard]] bool write_batch(const Status& built, bool sync);
  // False: an agent's directory is gone, and the store has stopped. A coordinator's runtime watches
  // its directory itself.
  [[nodiscard]] bool confirm_in_place();
  // False: the store has stopped.
  [[nodiscard]] bool update_unsynced_mark();
  void count_released_values();
  void limit_released_values();
  void note_heads(const Batch& batch);
  void publish_heads();
  void close();

  const RocksdbOptions options_;
  // A node keeps each shard in a subdirectory.
  const std::string data_directory_ =
      options_.external ? std::filesystem::path(options_.path).parent_path().string()
                        : options_.path;
  // In the order of opening; closed the other way round: the lock goes last.
  StoreDirectory directory_;
  std::shared_ptr<RocksdbDatabase> database_;
  HeadMarker marker_;
  std::optional<oplog::LogWriter> log_;  // of a coordinator's store that can be written
  std::optional<oplog::HistoryReader> history_;
  std::optional<PurgeCompactor> purges_;

  std::optional<std::uint64_t> disk_reserve_;
  std::string rolled_back_;
  bool only_relocated_ = false;
  std::string failure_;  // of a commit: nothing is committed any more
  // The same for the marker's thread: RocksDB aborts when a log is synced after a failed write or
  // sync. The next commit then fails too.
  std::atomic<bool> commit_failed_ = false;
  Heads heads_;                       // as committed, synced or not
  std::optional<Epoch> ended_epoch_;  // see RocksdbStore::rolled_back(): must not go on
  bool unsynced_mark_current_ = false;
  bool needs_stamp_ = false;
  StoreOrigin origin_;         // empty after an accepted rollback
  std::uint64_t batches_ = 0;  // of an agent: those that asked for a sync, ever

  rocksdb::WriteBatch batch_;               // empty between commits; keeps its memory
  std::atomic<std::uint64_t> commits_ = 0;  // these are read from other threads too
  std::atomic<std::uint64_t> synced_commits_ = 0;
  std::atomic<std::uint64_t> bytes_ = 0;
  std::atomic<std::uint64_t> log_bytes_ = 0;
  std::atomic<std::uint64_t> checkpoints_ = 0;
  std::atomic<std::uint64_t> released_bytes_ = 0;
};

const DatabaseKind& database_kind(StoreKind kind) {
  return kind == StoreKind::kCoordinator ? coordinator_database() : agent_database();
}

Status Store::open_directory() {
  const Result<StoreDirectory::Found> found = directory_.open(options_.path);
  if (!found) return std::unexpected(found.error());
  if (*found == StoreDirectory::Found::kNew)
    if (Status made = make(); !made) return made;
  if (Status opened = open_database(); !opened) return opened;
  if (Status hidden = make_private(marker_file()); !hidden) return hidden;
  const Status recovered = coordinator() ? recover_heads() : recover_batch_count();
  return recovered ? migrate(*database_) : recovered;
}

Status Store::open() {
  if (options_.external)
    database_ = options_.external->database();
  else if (Status opened = open_directory(); !opened)
    return opened;
  history_.emplace(*database_);
  purges_.emplace(*database_, options_.path);
  if (coordinator() && !read_only()) log_.emplace(*database_, options_.history);
  return options_.external ? Status() : open_marker();
}

// Until the last step the directory counts as new.
Status Store::make() {
  const DatabaseOptions options{options_.write_buffer_bytes, options_.open_files_max, options_.key};
  if (Status made = RocksdbDatabase::make(directory_.file(StoreDirectory::kUnfinished),
                                          database_kind(options_.kind), options);
      !made)
    return made;
  const Heads first = coordinator() ? Heads{} : agent_heads(0);
  if (Status made = HeadMarker::make(marker_file(), first); !made) return made;
  return directory_.finish_making();
}

Status Store::open_database() {
  const DatabaseKind& kind = database_kind(options_.kind);
  const DatabaseOptions options{options_.write_buffer_bytes, options_.open_files_max, options_.key,
                                options_.history.bytes};
  using Recovery = RocksdbDatabase::Recovery;
  const std::string path = directory_.file(StoreDirectory::kDatabase);
  auto opened = RocksdbDatabase::open(path, kind, options, Recovery::kStrict);
  if (!opened && opened.error().code == Code::kCorrupt) {
    // Where not even reading works the directory stays as it is: what is missing may be found.
    auto rest = RocksdbDatabase::open(path, kind, options, Recovery::kKeepReadable,
                                      RocksdbDatabase::Access::kRead);
    if (!options_.accept_rollback) {
      std::string text = opened.error().text;
      if (rest && coordinator())
        if (const auto left = load_heads(**rest)) text += or_accept_rollback(*left);
      return failed(Code::kCorrupt, std::move(text));
    }
    if (!rest)
      return failed(Code::kCorrupt,
                    opened.error().text +
                        ", or put back any missing file; --accept-rollback does not help because "
                        "what remains is not the state of any one moment");
    rest->reset();
    if (coordinator()) {
      // Opening drops what can't be read, and the next opening would find nothing wrong: the marker
      // must say before that the epoch may not go on. A missing one says it too.
      Result<std::optional<Heads>> marked = HeadMarker::read(marker_file());
      if (!marked) return std::unexpected(marked.error());
      if (*marked) {
        (*marked)->ended = true;
        if (Status made = HeadMarker::make(marker_file(), **marked); !made) return made;
      }
    }
    rolled_back_ = opened.error().text;
    opened = RocksdbDatabase::open(path, kind, options, Recovery::kKeepReadable);
  }
  if (!opened) return std::unexpected(opened.error());
  database_ = std::move(*opened);
  if (!database_->read_only()) directory_.watch_database();
  return {};
}

Status Store::recover_heads() {
  const Result<RecoveredHeads> recovered = load_heads(*database_);
  if (!recovered) return std::unexpected(recovered.error());
  const Result<std::string> lost = lost_since(marker_file(), *recovered);
  if (!lost) return std::unexpected(lost.error());
  if (!lost->empty()) {
    const std::string text = options_.path + ": the store lost acknowledged commits: " + *lost;
    if (!options_.accept_rollback)
      return failed(Code::kCorrupt, text + "; " + std::string(coordinator_database().remedy) +
                                        or_accept_rollback(*recovered));
    rolled_back_ += (rolled_back_.empty() ? "" : "; ") + text;
  }
  heads_.epoch = recovered->epoch;
  for (const auto& [swarm, at] : recovered->swarms)
    if (!at.deleted) heads_.heads[swarm] = at.head;
  const StoreOrigin origin = options_.checks_origin ? read_origin(options_.path) : StoreOrigin();
  if (rolled_back_.empty()) origin_ = origin;
  if (database_->read_only()) return {};
  if (rolled_back_.empty() && !origin.first_epoch)
    origin_.never_restored = !load_store(*database_).value_or(StoreRow()).revision_base;
  if (rolled_back_.empty() && has_unsynced_mark(options_.path))
    rolled_back_ = options_.path +
                   ": was not closed, so the last commits under durability \"written\" may be lost";
  only_relocated_ = rolled_back_.empty() && (origin.remounted || origin.copied);
  if (only_relocated_)
    rolled_back_ =
        options_.path +
        (origin.remounted ? ": was mounted again, as after any reboot" : ": may be a copy") +
        "; a new epoch protects cursors in case it is an older one";
  needs_stamp_ = options_.checks_origin && (!origin_.first_epoch || !rolled_back_.empty());
  if (rolled_back_.empty()) return heads_.epoch ? update_origin() : Status();
  ended_epoch_ = recovered->epoch;
  if (!options_.accept_rollback) return {};  // the mark stays until the new epoch is written
  Heads ended = heads_;
  ended.ended = true;
  return HeadMarker::make(marker_file(), ended);
}

Status Store::update_origin() {
  if (!std::exchange(needs_stamp_, false)) return {};
  if (!origin_.first_epoch) origin_.first_epoch = heads_.epoch;
  return stamp_origin(options_.path, origin_.first_epoch, origin_.never_restored);
}

Status Store::recover_batch_count() {
  const Result<std::uint64_t> recovered = load_batch_count(*database_);
  if (!recovered) return std::unexpected(recovered.error());
  batches_ = *recovered;
  const Result<std::optional<Heads>> marked = HeadMarker::read(marker_file());
  if (!marked) return std::unexpected(marked.error());
  if (const std::string lost = agent_lost_since(*marked, batches_); !lost.empty()) {
    const std::string text = directory_.file(StoreDirectory::kDatabase) + ": " + lost;
    if (!options_.accept_rollback)
      return failed(Code::kCorrupt, text + "; " + std::string(agent_database().remedy));
    rolled_back_ += (rolled_back_.empty() ? "" : "; ") + text;
  }
  if (database_->read_only() || (*marked && rolled_back_.empty())) return {};
  return HeadMarker::make(marker_file(), agent_heads(batches_));
}

Status Store::open_marker() {
  if (database_->read_only()) return {};
  HeadMarker::SyncFirst sync_first;
  if (!options_.sync)
    sync_first = [this] {
      if (!commit_failed_ && !database_->db().SyncWAL().ok()) commit_failed_ = true;
      return !commit_failed_;
    };
  return marker_.open(marker_file(), std::move(sync_first));
}

Result<CoordinatorState> Store::load_coordinator(const RecordReceiver& receive) {
  if (!coordinator())
    return failed(Code::kRejected, options_.path + ": is an agent's store, not a coordinator's");
  if (log_) {
    if (const Status opened = log_->open(); !opened) return std::unexpected(opened.error());
    log_bytes_ = log_->bytes();
    count_released_values();
  }
  return load_coordinator_rows(*database_, receive);
}

Result<AgentState> Store::load_agent(const ReplicaReceiver& receive) {
  if (coordinator())
    return failed(Code::kRejected, options_.path + ": is a coordinator's store, not an agent's");
  return load_agent_rows(*database_, receive);
}

Result<std::vector<ReceiptRow>> Store::receipts(const ReceiptScan& scan) {
  if (!coordinator())
    return failed(Code::kRejected, options_.path + ": an agent's store has no receipts");
  return scan_receipts(*database_, scan);
}

Result<std::string> Store::read_chunk(const ValuePlace& place) {
  Result<std::string> bytes = database_->get(kDetachedFamily, store_keys::chunk(place));
  if (!bytes && bytes.error().code == Code::kNotFound)
    return std::unexpected(value_is_gone(place.key));
  if (bytes && log_) log_->values().note_fetch(place);
  return bytes;
}

Status Store::queue_chunk(const ChunkRow& row) {
  // A failed write would stop the agent.
  if (free_bytes(options_.path).value_or(0) < kQueueReserveBytes)
    return failed(Code::kUnavailable,
                  options_.path + ": the disk is too full to queue the value; " +
                      std::to_string(kQueueReserveBytes >> 20) + " MiB must stay free");
  rocksdb::WriteBatch batch;
  (void)batch.Put(database_->family(kDetachedFamily), store_keys::chunk(row.place), row.bytes);
  const rocksdb::Status status = database_->write_once({}, batch);
  if (status.ok()) return {};
  return failed(Code::kUnavailable,
                options_.path + ": cannot queue the value: " + status.ToString());
}

Status Store::erase_queued(std::uint64_t first, std::uint64_t end, bool compact) {
  const std::string from = store_keys::chunk({{}, {}, first});
  const std::string to = store_keys::chunk({{}, {}, end});
  const auto is_empty = [this](std::string_view begin, std::string_view limit) {
    const auto stop = [](auto, auto) -> Status { return failed(Code::kCommitted, {}); };
    return database_->scan(kDetachedFamily, begin, limit, stop).has_value();
  };
  if (is_empty(from, to)) return {};
  rocksdb::WriteBatch batch;
  (void)batch.DeleteRange(database_->family(kDetachedFamily), from, to);
  const rocksdb::Status status = database_->write_once({}, batch);
  if (!status.ok()) return failed(Code::kUnavailable, options_.path + ": " + status.ToString());
  // The later values come first, because a scan is slow to pass the erased ones.
  compact = compact || (is_empty(to, {}) && is_empty({}, from));
  return compact ? database_->compact(kDetachedFamily) : Status();
}

CommitResult Store::commit(const Batch& batch) {
  if (!failure_.empty()) return CommitResult::kUnknown;
  if (batch.empty()) return CommitResult::kDone;
  if (database_->read_only()) {
    failure_ =
        options_.path +
        ": is read-only because the disk was full when it was opened; free space and restart";
    return CommitResult::kUnknown;
  }
  if (!confirm_in_place()) return CommitResult::kUnknown;
  // A busy store may never get to maintain().
  if (log_ && purges_->is_due() && !log_->is_discarding()) purges_->step(batch_);
  if (log_) limit_released_values();
  // Such a batch clears a swarm, and the process may need the memory of its keys to write it.
  if (logged_bytes(batch) > kLargeBatchBytes) (void)release_all_unused_memory();
  add_rows(*database_, batch.rows, batch_);
  if (!coordinator() && batch.sync) add_batch_count(*database_, ++batches_, batch_);
  const bool sync = options_.sync && batch.sync;
  Status built = log_ ? log_->append(batch.rows, batch_) : Status();
  if (built && log_) built = queue_erasures(data_directory_, *database_, options_.key, batch.rows);
  if (!write_batch(built, sync)) return CommitResult::kUnknown;
  if (sync && !confirm_in_place()) return CommitResult::kUnknown;
  ++commits_;
  synced_commits_ += sync ? 1 : 0;
  if (!coordinator()) {
    if (batch.sync) marker_.publish(agent_heads(batches_));
    return CommitResult::kDone;
  }
  note_heads(batch);
  if (!update_unsynced_mark()) return CommitResult::kUnknown;
  // A synced batch has synced all earlier ones. Where nothing is synced here, the marker's own
  // thread syncs the log before the marker.
  if (sync || !options_.sync) publish_heads();
  return CommitResult::kDone;
}

// After the first batch, which begins any new epoch, and before that batch is acknowledged.
bool Store::update_unsynced_mark() {
  if (options_.external || unsynced_mark_current_ || ended_epoch_ == heads_.epoch) return true;
  Status updated = set_unsynced_mark(options_.path, !options_.sync);
  if (updated) updated = update_origin();
  if (!updated) failure_ = updated.error().text;
  return unsynced_mark_current_ = updated.has_value();
}

bool Store::confirm_in_place() {
  if (coordinator()) return true;
  const Status there = directory_.check_in_place();
  if (!there) failure_ = there.error().text;
  return there.has_value();
}

bool Store::write_batch(const Status& built, bool sync) {
  rocksdb::WriteOptions write;
  write.sync = sync;
  if (!built) {
    failure_ = built.error().text;
  } else if (commit_failed_) {
    failure_ = options_.path + ": the write-ahead log could not be synced";
  } else if (options_.external) {
    if (const Status done = options_.external->write(batch_); !done) failure_ = done.error().text;
  } else if (const rocksdb::Status status = database_->write(write, batch_); !status.ok()) {
    failure_ = options_.path +
               ": a commit failed and will be either complete or absent after a restart: " +
               status.ToString();
  }
  if (!failure_.empty()) commit_failed_ = true;
  bytes_ += batch_.GetDataSize();
  batch_.Clear();
  if (batch_.Data().capacity() > kLargeBatchBytes) batch_ = rocksdb::WriteBatch();
  if (log_) {
    const bool purged = purges_->progress().purges != log_->purges();
    if (checkpoints_.exchange(log_->checkpoints()) != log_->checkpoints() || purged)
      history_->clear_cache();
    purges_->on_written(log_->purges(), log_->rewrites());
    log_bytes_ = log_->bytes();
    count_released_values();
  }
  return failure_.empty();
}

void Store::count_released_values() {
  oplog::ValueSweeper& values = log_->values();
  purges_->note_garbage(values.take_deleted_bytes());
  released_bytes_ = values.queued_bytes() + values.postponed_bytes();
}

// Of the space that nothing else needs, the history's values get half and deleted ones a quarter.
// Both thus shrink ahead of a growing upload, and downloads give way last.
void Store::limit_released_values() {
  oplog::ValueSweeper& values = log_->values();
  std::uint64_t spare = UINT64_MAX;
  if (disk_reserve_ && released_bytes_ + purges_->garbage() > kMinReclaimBytes) {
    const std::uint64_t held = values.queued_bytes() + purges_->garbage();
    if (const Result<std::uint64_t> space = free_bytes(options_.path))
      spare = excess_over(excess_over(*space + held, *disk_reserve_), kHeadroomBytes);
  }
  // A cluster's database holds each value several times.
  const std::uint64_t kept =
      options_.external ? std::min(spare / 2, options_.history.bytes) : spare / 2;
  values.set_limit(std::max(kept, kMinReclaimBytes), /*may_postpone=*/spare > 0);
  purges_->collect_garbage(std::max(spare / 4, kMinReclaimBytes));
}

Status Store::maintain(std::int64_t wall_millis) {
  if (!log_ || !failure_.empty()) return {};
  options_.external ? options_.external->retry_failed_work() : database_->retry_failed_work();
  if (!log_->is_discarding()) purges_->step(batch_);
  limit_released_values();
  const auto until = std::chrono::steady_clock::now() + kCatchUpTime;
  do {
    const Status built = log_->maintain(wall_millis, kIdleCheckpointBytes, batch_);
    if ((!built || batch_.Count() > 0) && !write_batch(built, options_.sync))
      return failed(built ? Code::kUnknown : built.error().code, failure_);
  } while (log_->is_behind() && std::chrono::steady_clock::now() < until);
  return {};
}

TaskFailures::Causes Store::failing_tasks() const {
  TaskFailures::Causes causes = database_->failures().current();
  if (std::string cause = marker_.failure(); !cause.empty())
    causes["updating the store's head marker"] = std::move(cause);
  return causes;
}

void Store::note_heads(const Batch& batch) {
  for (const Row& row : batch.rows) {
    if (const auto* swarm = std::get_if<SwarmRow>(&row)) {
      heads_.heads[swarm->swarm] = swarm->head;
      if (swarm->deleted) heads_.heads.erase(swarm->swarm);  // the marker has a fixed size
    } else if (const auto* store = std::get_if<StoreRow>(&row)) {
      heads_.epoch = store->epoch;
    }
  }
}

void Store::publish_heads() {
  if (options_.external || ended_epoch_ == heads_.epoch) return;
  ended_epoch_.reset();
  marker_.publish(heads_);
}

void Store::close() {
  purges_.reset();
  // After a failed commit nothing may be synced behind its back; the marker has only what was.
  marker_.close();
  // If the mark stays, the next start only begins a needless epoch.
  if (!options_.sync && unsynced_mark_current_ && failure_.empty() && marker_.failure().empty() &&
      in_place() && database_->db().SyncWAL().ok())
    (void)set_unsynced_mark(options_.path, false);
  database_.reset();
}

Result<SnapshotSummary> Store::snapshot(const SnapshotStamp& stamp, const SnapshotSink& sink) {
  if (!coordinator())
    return failed(Code::kRejected,
                  options_.path + ": only a coordinator's store supports snapshots");
  return write_snapshot(*database_, stamp, options_.key, sink);
}

std::vector<NamedCount> Store::statistics() const {
  const PurgeCompactor::Progress purged = purges_->progress();
  return {{"store_commits", commits_},
          {"store_synced_commits", synced_commits_},
          {"store_bytes_committed", bytes_},
          {"store_log_bytes", log_bytes_},
          {"store_checkpoints", checkpoints_},
          {"store_purge_pending", purged.pending ? 1U : 0U},
          {"store_purges", purged.purges},
          {"store_purges_erased", purged.erased},
          {"store_marker_syncs", marker_.syncs()},
          {"store_marker_failed", marker_.failure().empty() ? 0U : 1U},
          {"store_rows_estimate", database_->property("rocksdb.estimate-num-keys")},
          {"store_file_bytes", database_->file_bytes()},
          {"store_disk_bytes", database_->disk_bytes()},
          {"store_reclaimable_bytes", reclaimable_bytes()},
          {"store_memory_bytes", database_->property("rocksdb.cur-size-all-mem-tables")},
          {"store_pending_compaction_bytes",
           database_->property("rocksdb.estimate-pending-compaction-bytes")},
          {"store_background_errors", database_->property("rocksdb.background-errors")}};
}

}  // namespace

Result<std::unique_ptr<RocksdbStore>> open_rocksdb(const RocksdbOptions& options) {
  auto store = std::make_unique<Store>(options);
  if (Status opened = store->open(); !opened) return std::unexpected(opened.error());
  return store;
}

Result<std::uint64_t> free_bytes(const std::string& path) {
  struct statvfs info{};
  if (statvfs(path.c_str(), &info) != 0)
    return failed(Code::kUnavailable, system_text(path, "cannot determine the free space", errno));
  return std::uint64_t{info.f_bavail} * info.f_frsize;
}

}  // namespace waggle
