#pragma once

// An open RocksDB database in the directory of a store: making it, checking what it is before it is
// used, settings, and RocksDB's statuses as errors for people. What the rows mean is not known here
// (rocksdb_rows.h).
//
// A resource; closes the database when it goes. Thread-safe as RocksDB is.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/db.h>

#include "base/mutex.h"
#include "base/status.h"
#include "memory/database/rocksdb_background.h"
#include "memory/database/rocksdb_blob_mover.h"
#include "memory/encryption/store_key.h"
#include "memory/log/history_limits.h"
#include "memory/store_format.h"
#include "memory/task_failures.h"

namespace waggle {

// The last family of coordinators and agents. Older stores gain it when they are opened for
// writing.
inline constexpr std::string_view kDetachedFamily = "detached";

// What a database is for: the word in its meta family, and its families besides `meta`.
struct DatabaseKind {
  std::string_view name;
  std::vector<std::string> families;
  std::string_view remedy;  // what to do when it is damaged
  std::uint64_t format = kStoreFormat;
};
[[nodiscard]] const DatabaseKind& coordinator_database();
// A cluster node's copy of a shard. It differs from a coordinator's only in its remedy.
[[nodiscard]] const DatabaseKind& shard_copy_database();
[[nodiscard]] const DatabaseKind& agent_database();
[[nodiscard]] const DatabaseKind& provider_database();

struct DatabaseOptions {
  std::size_t write_buffer_bytes = 0;
  int open_files_max = 0;
  StoreKeyPtr key;                                  // null: not encrypted
  std::uint64_t log_bytes = HistoryLimits().bytes;  // of a coordinator's operation logs
};

class RocksdbDatabase {
 public:
  enum class Recovery {
    kStrict,        // refuses a damaged log
    kKeepReadable,  // keeps what stands before the damage
  };
  enum class Access {
    kWrite,     // for reading only when the disk is full
    kRead,      // changes no byte of the directory
    kReadMeta,  // the same, but loads no family other than `meta`
  };

  ~RocksdbDatabase();
  RocksdbDatabase(const RocksdbDatabase&) = delete;
  RocksdbDatabase& operator=(const RocksdbDatabase&) = delete;

  // Makes one at `path`, in the place of what is there; closed and durable.
  [[nodiscard]] static Status make(const std::string& path, const DatabaseKind& kind,
                                   const DatabaseOptions& options);
  // Errors as open_rocksdb(). The key is looked at first, see rocksdb_encryption.h. Call migrate()
  // before writing to it.
  [[nodiscard]] static Result<std::unique_ptr<RocksdbDatabase>> open(
      const std::string& path, const DatabaseKind& kind, const DatabaseOptions& options,
      Recovery recovery, Access access = Access::kWrite);
  // Which of the kinds the database at `path` is, by its families. Null: of none. `remedy`: what to
  // do when that can't be read.
  [[nodiscard]] static Result<const DatabaseKind*> kind_of(const std::string& path,
                                                           const StoreKeyPtr& key,
                                                           std::string_view remedy);

  [[nodiscard]] rocksdb::DB& db() { return *db_; }
  // REQUIRES: `default`, `meta` or a family of the kind. Null for kDetachedFamily of an older store
  // that was opened for reading.
  [[nodiscard]] rocksdb::ColumnFamilyHandle* family(std::string_view name) const;
  [[nodiscard]] const DatabaseKind& kind() const { return kind_; }
  [[nodiscard]] Result<std::uint64_t> format(const rocksdb::Snapshot* at = nullptr);
  [[nodiscard]] bool read_only() const { return read_only_; }
  // False for an older store that was opened for reading.
  [[nodiscard]] bool has_log() const { return has_log_; }

  // Fails instead of waiting for space on a full disk. Works again once a flush that ran out of
  // space can be repeated.
  [[nodiscard]] rocksdb::Status write(const rocksdb::WriteOptions& options,
                                      rocksdb::WriteBatch& batch);
  // For threads other than the one that commits: it neither resumes nor retries.
  [[nodiscard]] rocksdb::Status write_once(const rocksdb::WriteOptions& options,
                                           rocksdb::WriteBatch& batch);
  // Of RocksDB's background work, and of the tasks that others run on this database.
  [[nodiscard]] TaskFailures& failures() { return failures_; }
  // Repeats the failed work that RocksDB does not repeat by itself. Call it between writes.
  void retry_failed_work();

  using Visit = std::function<Status(std::string_view key, std::string_view value)>;
  // Every row with begin <= key < end (empty: no end), in order, until `visit` fails. `at`: as of
  // that moment, null: of now.
  [[nodiscard]] Status scan(std::string_view family, std::string_view begin, std::string_view end,
                            const Visit& visit, const rocksdb::Snapshot* at = nullptr);
  // kBulk is forward too, but reads ahead and bypasses the cache.
  enum class Walk { kBulk, kForward, kBackward };
  // As scan(), but `visit` can also return false to stop. Every scan of a store goes through here.
  // If a table cannot be read, it fails before it omits a row or visits an outdated one.
  [[nodiscard]] Status walk(
      std::string_view family, std::string_view begin, std::string_view end, Walk mode,
      const std::function<Result<bool>(std::string_view key, std::string_view value)>& visit,
      const rocksdb::Snapshot* at);
  // Fails with kNotFound if there is no such row.
  [[nodiscard]] Result<std::string> get(std::string_view family, std::string_view key,
                                        const rocksdb::Snapshot* at = nullptr);
  // A row of `meta`, empty when there is none.
  [[nodiscard]] Result<std::string> meta(std::string_view key,
                                         const rocksdb::Snapshot* at = nullptr);
  // Rewrites the files of one family, or flushes and rewrites all. Stops before it fills the disk.
  [[nodiscard]] Status compact(std::string_view family);
  [[nodiscard]] Status compact();
  // Rewrites the tables of kDetachedFamily, and moves the live chunks out of these blob files. A
  // chunk that only a snapshot can see stays where it is.
  [[nodiscard]] Status compact_chunks(const std::vector<rocksdb::BlobMetaData>& blobs = {});
  [[nodiscard]] rocksdb::ColumnFamilyMetaData files_of(std::string_view family) const;
  // Everything that was written is in synced files, also what was written without a log.
  [[nodiscard]] Status flush();
  void delete_obsolete_files();
  // Reads every block of every table and checks its checksum.
  [[nodiscard]] Status verify_tables();
  // The size of all tables and blob files.
  [[nodiscard]] std::uint64_t file_bytes() const;
  // The size of all its files.
  [[nodiscard]] std::uint64_t disk_bytes() const;
  // The sum over all families.
  [[nodiscard]] std::uint64_t property(std::string_view name) const;

  // kCorrupt, naming this database, with the way out.
  [[nodiscard]] Error damaged(std::string_view family, std::string_view text) const;
  // As damaged(), unless the environment caused the failure (system_cause.h).
  [[nodiscard]] Error read_error(std::string_view family, const rocksdb::Status& status) const;
  // What stored_rows.h says of a row, with the place and the way out.
  [[nodiscard]] Error bad_row(std::string_view family, const Error& error) const;

 private:
  RocksdbDatabase(std::string path, const DatabaseKind& kind, const StoreKeyPtr& key);
  [[nodiscard]] rocksdb::Status open_database(const DatabaseOptions& options, Recovery recovery,
                                              Access access);
  // The error for which RocksDB refuses writes, if any.
  [[nodiscard]] rocksdb::Status stopping_error();
  void resume();
  [[nodiscard]] Status compact_once(std::string_view family, double share_of_blob_files);
  [[nodiscard]] Status check_families();
  [[nodiscard]] Status check_blob_files();
  [[nodiscard]] Status check_meta();

  const std::string path_;
  const DatabaseKind& kind_;
  const std::unique_ptr<rocksdb::Env> env_;  // null: RocksDB's default
  ManifestCheck manifest_;
  TaskFailures failures_;
  Mutex writing_;  // only for ThreadSanitizer
  std::atomic<int> running_writes_ = 0;
  std::atomic<std::uint64_t> unsynced_writes_ = 0;  // finished, and not followed by a synced one
  const std::shared_ptr<BackgroundListener> background_;
  BlobMover blob_mover_;
  Mutex moving_blobs_;  // held while `blob_mover_` has a selection
  bool read_only_ = false;
  bool has_log_ = false;
  bool lacks_detached_family_ = false;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*>
      handles_;  // owned, default first, then meta, then kind_
};

}  // namespace waggle
