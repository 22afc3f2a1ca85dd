#include "memory/database/rocksdb_purge.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include "memory/rocksdb_store.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kPurgeStepInterval{1};
constexpr std::chrono::milliseconds kPurgeFilePoll{100};
constexpr std::chrono::seconds kRewriteRetry{5};
constexpr int kBlobMoveAttempts = 3;
constexpr std::chrono::seconds kMinRoutineRewriteSpacing{10};
constexpr std::uint64_t kRoutineRewriteBytesPerSecond = 1'000'000;  // on average
constexpr std::string_view kCollectionTask = "freeing the space of deleted values";
constexpr std::uint64_t kGarbageWorthCollecting = std::uint64_t{64} << 20;
constexpr double kGarbageShareKept = 0.125;  // of a blob file

// The tables, blob files and write-ahead logs on disk, except for the log that is being written.
Result<std::set<std::string>> closed_data_files(rocksdb::DB& db) {
  std::vector<std::string> names;
  if (const rocksdb::Status listed = db.GetEnv()->GetChildren(db.GetName(), &names); !listed.ok())
    return failed(Code::kUnavailable, listed.ToString());
  std::set<std::string> files;
  std::string current_log;
  for (const std::string& name : names) {
    const bool is_log = name.ends_with(".log");
    // RocksDB can keep the empty log of an earlier start for ever.
    std::uint64_t size = 0;
    const bool is_empty =
        is_log && db.GetEnv()->GetFileSize(db.GetName() + "/" + name, &size).ok() && size == 0;
    if ((is_log && !is_empty) || name.ends_with(".sst") || name.ends_with(".blob"))
      files.insert(name);
    // The names are numbers of at least six digits.
    if (is_log && std::pair(name.size(), name) > std::pair(current_log.size(), current_log))
      current_log = name;
  }
  files.erase(current_log);
  return files;
}

std::set<std::string> file_names(const rocksdb::ColumnFamilyMetaData& family) {
  std::set<std::string> names;
  for (const rocksdb::LevelMetaData& level : family.levels)
    for (const rocksdb::SstFileMetaData& table : level.files)
      names.insert(std::filesystem::path(table.name).filename());
  for (const rocksdb::BlobMetaData& blob : family.blob_files)
    names.insert(std::filesystem::path(blob.blob_file_name).filename());
  return names;
}

// The blob files of detached values of which more than this share is deleted. RocksDB counts a
// chunk as deleted once a compaction has dropped the reference to it.
std::vector<rocksdb::BlobMetaData> blobs_with_garbage(RocksdbDatabase& database, double share) {
  std::vector<rocksdb::BlobMetaData> blobs = database.files_of(kDetachedFamily).blob_files;
  std::erase_if(blobs, [&](const rocksdb::BlobMetaData& blob) {
    return static_cast<double>(blob.garbage_blob_bytes) <=
           share * static_cast<double>(blob.total_blob_bytes);
  });
  return blobs;
}

// The column families that still use one of the files.
std::set<std::string> families_using(rocksdb::DB& db, const std::set<std::string>& files) {
  const auto is_listed = [&](const std::string& name) { return files.contains(name); };
  std::vector<rocksdb::ColumnFamilyMetaData> all;
  db.GetAllColumnFamilyMetaData(&all);
  std::set<std::string> families;
  for (const rocksdb::ColumnFamilyMetaData& family : all)
    if (std::ranges::any_of(file_names(family), is_listed)) families.insert(family.name);
  return families;
}

bool has_garbage(RocksdbDatabase& database) {
  const rocksdb::ColumnFamilyMetaData family = database.files_of(kDetachedFamily);
  for (const rocksdb::LevelMetaData& level : family.levels)
    for (const rocksdb::SstFileMetaData& table : level.files)
      if (table.num_deletions > 0) return true;
  return !blobs_with_garbage(database, kGarbageShareKept).empty();
}

bool may_be_marked(RocksdbDatabase& database, const PurgeTask& task) {
  const Result<std::string> mark = database.get(task.mark_family, task.mark_key);
  return mark || mark.error().code != Code::kNotFound;
}

}  // namespace

PurgeCompactor::PurgeCompactor(RocksdbDatabase& database, std::string directory, PurgeTask task)
    : database_(database),
      directory_(std::move(directory)),
      task_(task),
      marked_(may_be_marked(database, task)),
      sequence_(database.db().GetLatestSequenceNumber()),
      inherited_(marked_),
      garbage_is_unknown_(has_garbage(database)) {}

PurgeCompactor::~PurgeCompactor() {
  database_.failures().report(task_.name, {});  // the next compactor resumes it
  database_.failures().report(kCollectionTask, {});
  if (!rewrite_.valid() && !collection_.valid()) return;
  stopping_ = true;
  database_.db().DisableManualCompaction();
  if (rewrite_.valid()) rewrite_.wait();
  if (collection_.valid()) collection_.wait();
  // A cluster node keeps the database open as a standby.
  database_.db().EnableManualCompaction();
}

void PurgeCompactor::on_written(std::uint64_t purges, std::uint64_t routine) {
  if (purges == purges_ && routine == routine_) return;
  sequence_ = database_.db().GetLatestSequenceNumber();
  // Purges often come in a series.
  if (!std::exchange(marked_, true))
    next_step_ = std::chrono::steady_clock::now() + kPurgeStepInterval;
  purges_ = purges;
  routine_ = routine;
}

bool PurgeCompactor::is_due() const {
  return marked_ && std::chrono::steady_clock::now() >= next_step_;
}

void PurgeCompactor::step(rocksdb::WriteBatch& batch) {
  if (!marked_) return;
  next_step_ = std::chrono::steady_clock::now() + kPurgeStepInterval;
  if (rewrite_.valid() && rewrite_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    return;
  bool rewritten = false;
  if (rewrite_.valid()) {
    const Status done = rewrite_.get();
    database_.failures().report(task_.name, done);
    rewritten = done.has_value();
    if (!done) next_retry_ = std::chrono::steady_clock::now() + kRewriteRetry;
  }
  if (rewritten) {
    if (garbage_ > 0) garbage_is_unknown_ = true;  // part of it is free now
    const std::chrono::seconds spacing(database_.file_bytes() / kRoutineRewriteBytesPerSecond);
    next_routine_rewrite_ =
        std::chrono::steady_clock::now() + std::max(spacing, kMinRoutineRewriteSpacing);
  }
  if (!progress().pending) {
    marked_ = false;
    (void)batch.Delete(database_.family(task_.mark_family), task_.mark_key);
    return;
  }
  const bool only_routine = !inherited_ && erased_ == purges_;
  if (only_routine && rewritten) {
    // A cluster's standbys rewrite their files when the mark is deleted, which must not wait.
    (void)batch.Delete(database_.family(task_.mark_family), task_.mark_key);
    (void)batch.Put(database_.family(task_.mark_family), task_.mark_key, "1");
  }
  if (only_routine && std::chrono::steady_clock::now() < next_routine_rewrite_) return;
  if (std::chrono::steady_clock::now() < next_retry_ || has_snapshot_before(sequence_)) return;
  rewrite_ =
      std::async(std::launch::async, [this, covered = purges_.load(), routine = routine_.load()] {
        Status done = rewrite_files();
        if (!done) return done;
        inherited_ = false;
        routine_done_ = routine;
        erased_ = covered;
        return done;
      });
}

void PurgeCompactor::collect_garbage(std::uint64_t allowed_bytes) {
  if (collection_.valid()) {
    if (collection_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    const Status done = collection_.get();
    database_.failures().report(kCollectionTask, done);
    garbage_is_unknown_ = !done;
    stalled_ = !done;
    if (!done) next_collection_ = std::chrono::steady_clock::now() + kRewriteRetry;
    chunk_table_bytes_ = database_.files_of(kDetachedFamily).size;
  }
  const std::uint64_t worthwhile = std::max(kGarbageWorthCollecting, chunk_table_bytes_ / 4);
  const bool due = garbage_is_unknown_ ||
                   garbage_ > std::clamp(allowed_bytes, chunk_table_bytes_ / 32, worthwhile);
  if (due && std::chrono::steady_clock::now() >= next_collection_)
    collection_ = std::async(std::launch::async, [this] { return free_deleted_chunks(); });
}

Status PurgeCompactor::free_deleted_chunks() {
  const std::uint64_t covered = garbage_;
  const bool has_failed = stalled_;
  stalled_ = has_failed || has_snapshot_before(database_.db().GetLatestSequenceNumber());
  await_snapshots();
  stalled_ = has_failed;
  if (Status flushed = flush_logs(); !flushed) return flushed;
  if (Status counted = database_.compact_chunks(); !counted) return counted;
  if (const auto blobs = blobs_with_garbage(database_, kGarbageShareKept); !blobs.empty())
    if (Status moved = database_.compact_chunks(blobs); !moved) return moved;
  database_.delete_obsolete_files();
  garbage_ -= covered;
  return {};
}

PurgeCompactor::Progress PurgeCompactor::progress() const {
  const std::uint64_t erased = erased_;
  const std::uint64_t purges = purges_;
  return {purges, erased, inherited_ || erased < purges || routine_done_ < routine_};
}

bool PurgeCompactor::has_snapshot_before(std::uint64_t sequence) const {
  // 0 means that there is no snapshot.
  std::uint64_t oldest = 0;
  return !database_.db().GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence,
                                        &oldest) ||
         (oldest != 0 && oldest < sequence);
}

void PurgeCompactor::await_snapshots() const {
  const std::uint64_t sequence = database_.db().GetLatestSequenceNumber();
  while (!stopping_ && has_snapshot_before(sequence)) std::this_thread::sleep_for(kPurgeFilePoll);
}

Status PurgeCompactor::flush_logs() {
  // A flush that runs out of space would stop all commits.
  const std::uint64_t needed = 2 * database_.property("rocksdb.cur-size-all-mem-tables");
  if (free_bytes(directory_).value_or(0) < needed)
    return failed(Code::kUnavailable, directory_ + ": the disk is too full; free at least " +
                                          std::to_string((needed >> 20) + 1) + " MiB");
  return database_.flush();
}

// A family that was being flushed when a write-ahead log was closed keeps that log, even with
// nothing in it. Only the flush of a later write releases it, so this deletes an unused key.
Status PurgeCompactor::release_closed_logs() {
  rocksdb::WriteBatch batch;
  (void)batch.Delete("");
  if (const rocksdb::Status written = database_.write_once({}, batch); !written.ok())
    return failed(Code::kUnavailable, directory_ + ": cannot write: " + written.ToString());
  return flush_logs();
}

// Afterwards no file that the family uses holds a chunk that was deleted before the last flush.
Status PurgeCompactor::erase_deleted_chunks() {
  if (Status counted = database_.compact_chunks(); !counted) return counted;
  std::vector<rocksdb::BlobMetaData> blobs = blobs_with_garbage(database_, 0);
  for (int attempt = 0; !blobs.empty(); ++attempt) {
    if (attempt == kBlobMoveAttempts)
      return failed(Code::kUnavailable,
                    directory_ + ": a file with deleted values is still in use");
    if (attempt > 0) await_snapshots();
    if (Status moved = database_.compact_chunks(blobs); !moved) return moved;
    const std::set<std::string> used = file_names(database_.files_of(kDetachedFamily));
    std::erase_if(blobs, [&](const rocksdb::BlobMetaData& blob) {
      return !used.contains(std::filesystem::path(blob.blob_file_name).filename());
    });
  }
  return {};
}

Status PurgeCompactor::rewrite_files() {
  rocksdb::DB& db = database_.db();
  if (Status flushed = flush_logs(); !flushed) return flushed;
  Status chunks_erased = erase_deleted_chunks();
  Result<std::set<std::string>> remaining = closed_data_files(db);
  if (!remaining) return std::unexpected(remaining.error());
  while (!stopping_) {
    for (const std::string& name : file_names(database_.files_of(kDetachedFamily)))
      remaining->erase(name);
    // A compaction can move a file without rewriting it, so a family may need a second one.
    std::set<std::string> families = families_using(db, *remaining);
    families.erase(std::string(kDetachedFamily));  // it may just have gained a file
    // One that lacks space can succeed once the others have shrunk.
    Status compacted;
    for (const std::string& name : families)
      if (Status done = database_.compact(name); !done) compacted = std::move(done);
    if (!compacted) return compacted;
    const Result<std::set<std::string>> present = closed_data_files(db);
    if (!present) return std::unexpected(present.error());
    std::erase_if(*remaining, [&](const std::string& name) { return !present->contains(name); });
    if (remaining->empty()) {
      database_.delete_obsolete_files();  // the empty logs, which were not waited for
      return chunks_erased;
    }
    const auto is_log = [](const std::string& name) { return name.ends_with(".log"); };
    if (std::ranges::any_of(*remaining, is_log))
      if (Status released = release_closed_logs(); !released) return released;
    if (!families.empty()) continue;
    database_.delete_obsolete_files();
    std::this_thread::sleep_for(kPurgeFilePoll);
  }
  return failed(Code::kUnavailable, "the store is closing");
}

}  // namespace waggle
