#pragma once

// Removes the bytes of purged rows from a database's files. RocksDB keeps a deleted row until it
// rewrites the file, keeps it even then for a snapshot that can see it, and keeps a replaced file
// for as long as an iterator reads it. A purge therefore counts as erased only once every file
// that could hold its rows is gone. All purges that wait share one rewrite. A compaction
// request counts as a purge. Routine rewrites, which follow the deletion of a swarm or the expiry
// of much history, are spaced by the size of the store. Of the blob files of detached values, only
// those that hold a deleted chunk are rewritten.
//
// A row marks unfinished work, so that it resumes after a restart. The caller writes it together
// with each purge.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <string>
#include <string_view>

#include <rocksdb/write_batch.h>

#include "memory/database/rocksdb_database.h"
#include "memory/rows/store_keys.h"

namespace waggle {

// The views have static storage.
struct PurgeTask {
  std::string_view name = "erasing deleted data from the store's files";  // in reports of failures
  std::string_view mark_family = "meta";
  std::string_view mark_key = store_keys::kPurged;
};

// Used by the thread that commits, except for progress(), garbage() and is_stalled(). The database
// must outlive it.
class PurgeCompactor {
 public:
  // `directory` is on the database's file system.
  PurgeCompactor(RocksdbDatabase& database, std::string directory, PurgeTask task = {});
  ~PurgeCompactor();
  PurgeCompactor(const PurgeCompactor&) = delete;
  PurgeCompactor& operator=(const PurgeCompactor&) = delete;

  // Call after each write with the number of purges and routine requests since the store was
  // opened.
  void on_written(std::uint64_t purges, std::uint64_t routine);
  // Starts a rewrite if one is needed and possible. Once all purges are erased, it adds the
  // deletion of the mark to the batch, which must be written next.
  void step(rocksdb::WriteBatch& batch);
  // True about once a second while step() has work left.
  [[nodiscard]] bool is_due() const;

  // Call after a write that deleted detached values.
  void note_garbage(std::uint64_t bytes) { garbage_ += bytes; }
  // The size of those whose space may not be free yet.
  [[nodiscard]] std::uint64_t garbage() const { return garbage_; }
  // True while it cannot be freed, because of a snapshot or a failure.
  [[nodiscard]] bool is_stalled() const { return stalled_; }
  // Starts to free that space once it is worth the work, or exceeds `allowed_bytes`. This touches
  // only the files of detached values, and does not promise to erase every byte.
  void collect_garbage(std::uint64_t allowed_bytes = UINT64_MAX);

  struct Progress {
    std::uint64_t purges = 0;  // since the store was opened
    std::uint64_t erased = 0;  // of these, in order
    // Also covers routine requests, and purges from before the store was opened.
    bool pending = false;
  };
  [[nodiscard]] Progress progress() const;

 private:
  [[nodiscard]] bool has_snapshot_before(std::uint64_t sequence) const;
  // These run on their own thread.
  [[nodiscard]] Status rewrite_files();
  [[nodiscard]] Status erase_deleted_chunks();
  [[nodiscard]] Status free_deleted_chunks();
  void await_snapshots() const;
  [[nodiscard]] Status flush_logs();
  [[nodiscard]] Status release_closed_logs();

  RocksdbDatabase& database_;
  const std::string directory_;
  const PurgeTask task_;
  bool marked_;
  std::uint64_t sequence_ = 0;  // RocksDB's sequence number after the newest purge
  std::chrono::steady_clock::time_point next_step_;
  std::chrono::steady_clock::time_point next_routine_rewrite_;
  std::chrono::steady_clock::time_point next_retry_;
  std::atomic<bool> inherited_;
  std::atomic<std::uint64_t> purges_ = 0;
  std::atomic<std::uint64_t> erased_ = 0;
  // Apart from the purges, whose count the coordinator compares with its own.
  std::atomic<std::uint64_t> routine_ = 0;
  std::atomic<std::uint64_t> routine_done_ = 0;
  std::atomic<bool> stopping_ = false;
  std::future<Status> rewrite_;

  std::atomic<std::uint64_t> garbage_ = 0;
  std::atomic<bool> stalled_ = false;
  bool garbage_is_unknown_;              // after a start, a rewrite or a failure
  std::uint64_t chunk_table_bytes_ = 0;  // which each collection rewrites
  std::chrono::steady_clock::time_point next_collection_;
  std::future<Status> collection_;
};

}  // namespace waggle
