#include "memory/database/rocksdb_purge.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/version.h>

#include "memory/rocksdb_store.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kPurgeStepInterval{1};
constexpr std::chrono::milliseconds kPurgeFilePoll{100};
constexpr std::chrono::seconds kRewriteRetry{5};
constexpr std::chrono::seconds kMinRoutineRewriteSpacing{10};
constexpr std::uint64_t kRoutineRewriteBytesPerSecond = 1'000'000;  // on average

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

// The column families that still use one of the files.
std::set<std::string> families_using(rocksdb::DB& db, const std::set<std::string>& files) {
  const auto is_listed = [&](const std::string& path) {
    return files.contains(std::filesystem::path(path).filename().string());
  };
  std::vector<rocksdb::ColumnFamilyMetaData> all;
  db.GetAllColumnFamilyMetaData(&all);
  std::set<std::string> families;
  for (const rocksdb::ColumnFamilyMetaData& family : all) {
    for (const rocksdb::LevelMetaData& level : family.levels)
      if (std::ranges::any_of(level.files, is_listed, &rocksdb::SstFileMetaData::name))
        families.insert(family.name);
    if (std::ranges::any_of(family.blob_files, is_listed, &rocksdb::BlobMetaData::blob_file_name))
      families.insert(family.name);
  }
  return families;
}

// An idle RocksDB keeps a file that became obsolete during another job, and a log from which it has
// recovered nothing. Enabling deletions scans the directory for them.
void delete_obsolete_files(rocksdb::DB& db) {
  (void)db.DisableFileDeletions();
#if ROCKSDB_MAJOR >= 9
  (void)db.EnableFileDeletions();
#else
  // RocksDB disables deletions itself while it cannot tell which files the manifest lists.
  (void)db.EnableFileDeletions(/*force=*/false);
#endif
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
      inherited_(marked_) {}

PurgeCompactor::~PurgeCompactor() {
  database_.failures().report(task_.name, {});  // the next compactor resumes it
  if (!rewrite_.valid()) return;
  stopping_ = true;
  database_.db().DisableManualCompaction();
  rewrite_.wait();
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
  if (std::chrono::steady_clock::now() < next_retry_ || waits_for_snapshot()) return;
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

PurgeCompactor::Progress PurgeCompactor::progress() const {
  const std::uint64_t erased = erased_;
  const std::uint64_t purges = purges_;
  return {purges, erased, inherited_ || erased < purges || routine_done_ < routine_};
}

bool PurgeCompactor::waits_for_snapshot() const {
  // 0 means that there is no snapshot.
  std::uint64_t oldest = 0;
  return !database_.db().GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence,
                                        &oldest) ||
         (oldest != 0 && oldest < sequence_);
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

Status PurgeCompactor::rewrite_files() {
  rocksdb::DB& db = database_.db();
  if (Status flushed = flush_logs(); !flushed) return flushed;
  Result<std::set<std::string>> remaining = closed_data_files(db);
  if (!remaining) return std::unexpected(remaining.error());
  while (!stopping_) {
    // A compaction can move a file without rewriting it, so a family may need a second one.
    const std::set<std::string> families = families_using(db, *remaining);
    // One that lacks space can succeed once the others have shrunk.
    Status compacted;
    for (const std::string& name : families)
      if (Status done = database_.compact(name); !done) compacted = std::move(done);
    if (!compacted) return compacted;
    const Result<std::set<std::string>> present = closed_data_files(db);
    if (!present) return std::unexpected(present.error());
    std::erase_if(*remaining, [&](const std::string& name) { return !present->contains(name); });
    if (remaining->empty()) return {};
    const auto is_log = [](const std::string& name) { return name.ends_with(".log"); };
    if (std::ranges::any_of(*remaining, is_log))
      if (Status released = release_closed_logs(); !released) return released;
    if (!families.empty()) continue;
    delete_obsolete_files(db);
    std::this_thread::sleep_for(kPurgeFilePoll);
  }
  return failed(Code::kUnavailable, "the store is closing");
}

}  // namespace waggle
