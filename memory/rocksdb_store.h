#pragma once

// A store on disk. One directory belongs to one process at a time; what lies in it
// is in docs/internals/storage.md:
//
//   LOCK.waggle   held (flock) by the process that has the store open; its pid
//   HEAD          the marker: heads that were synced, beside the database
//   ORIGIN        only with `checks_origin`, see database/origin_stamp.h
//   UNSYNCED      only without `sync`, see database/unsynced_mark.h
//   erasures/     only with scheduled snapshots, see snapshot/erasures.h
//   db/           the RocksDB database
//
// Safety: commit() returns kDone for a batch with `sync` only after the write-ahead log was synced.
// What was acknowledged is there after a crash, or opening fails and says what to do; a shorter
// history is never given out as the whole one. The marker sees what the log's own checks can't: a
// log that was cut off or is gone, a directory that was put back from a copy.
//
// Thread safety: that of CommitStore. A thread of the store's own syncs the marker.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "memory/commit_store.h"
#include "memory/encryption/store_key.h"
#include "memory/log/history_limits.h"
#include "memory/snapshot/snapshot_format.h"
#include "memory/task_failures.h"
#include "protocol/message.h"

namespace waggle {

class ExternalDatabase;
struct StoreOrigin;

enum class StoreKind : std::uint8_t { kCoordinator, kAgent };

struct RocksdbOptions {
  std::string path;  // the directory; is made when its parent exists
  StoreKind kind = StoreKind::kCoordinator;
  // False: kDone means written, not synced (level kWritten). A power failure may then lose what was
  // acknowledged in about the last second.
  bool sync = true;
  // Open although acknowledged commits are missing, see RocksdbStore::rolled_back().
  bool accept_rollback = false;
  // A coordinator's store that may be an older copy counts as rolled back.
  bool checks_origin = false;
  std::size_t write_buffer_bytes = std::size_t{16} << 20;  // of all families together
  int open_files_max = 256;
  // Of the files of the database; null: they are not encrypted. The marker and the lock are not, so
  // names of swarms and how far they are can be read.
  StoreKeyPtr key;
  HistoryLimits history;
  ExternalDatabase* external = nullptr;  // borrowed; used instead of opening `path`
};

class RocksdbStore : public CommitStore {
 public:
  // Why commits are or may be missing; empty: it is complete. Of a coordinator's store: revisions
  // were given out that this store doesn't know, so the first batch must hold a StoreRow with a new
  // epoch and SwarmRows with the old one in their lineage. Until then each opening needs
  // accept_rollback again. A crash without `sync` needs none, nor does a possible copy.
  [[nodiscard]] virtual std::string rolled_back() const = 0;
  // True if the only reason is that the store was copied or mounted again. Nothing shows a loss.
  [[nodiscard]] virtual bool only_relocated() const = 0;
  // With `checks_origin`. It has no first epoch while the stamp awaits the first commit.
  [[nodiscard]] virtual const StoreOrigin& origin() const = 0;
  // True when the disk was too full to open the store for writing: load() and receipts() work,
  // every commit is refused. Free space and open it again.
  [[nodiscard]] virtual bool read_only() const = 0;
  // False: its directory was moved, deleted or replaced under it, so that the next start will not
  // find what is committed now. Any thread may ask.
  [[nodiscard]] virtual bool in_place() const = 0;
  // Does a bounded share of the checkpoints and compactions that are due. Commits do the same for
  // checkpoints, so this matters for an idle store. After an error every commit is refused.
  [[nodiscard]] virtual Status maintain(std::int64_t wall_millis) = 0;
  // Postpones the work that takes space. Any thread may call it.
  virtual void set_disk_low(bool low) = 0;
  // From now on, released values are deleted early if the free space would fall below `bytes`.
  virtual void set_disk_reserve(std::uint64_t bytes) = 0;
  // About how much space that can free. Any thread may ask.
  [[nodiscard]] virtual std::uint64_t reclaimable_bytes() const = 0;
  // Lets go of the released values whose downloads have ended. Any thread may call it.
  virtual void expire_fetches(Instant now) = 0;
  // Rewrites all files, which drops what was overwritten. Takes as long as the store is large.
  [[nodiscard]] virtual Status compact() = 0;
  // Everything that was acknowledged before the call, at one moment, as a snapshot, encrypted with
  // the store's key where it has one. Unlike all else
  // here it may be called by any thread, beside the one that commits; commits don't wait for it.
  // REQUIRES: the store outlives the call. Errors: kCorrupt, those of the sink.
  [[nodiscard]] virtual Result<SnapshotSummary> snapshot(const SnapshotStamp& stamp,
                                                         const SnapshotSink& sink) = 0;
  // For an agent's large values. Like read_chunk(), any thread may call these. A chunk is durable
  // with the next synced commit.
  [[nodiscard]] virtual Status queue_chunk(const ChunkRow& row) = 0;
  // Erases the queued values whose ids are in [first, end). Their space is freed with the last
  // value, or with `compact`, which rewrites the others.
  [[nodiscard]] virtual Status erase_queued(std::uint64_t first, std::uint64_t end,
                                            bool compact) = 0;
  // Any thread may ask.
  [[nodiscard]] virtual TaskFailures::Causes failing_tasks() const = 0;
  // Counters and gauges, for people and metrics.
  [[nodiscard]] virtual std::vector<NamedCount> statistics() const = 0;
};

// Makes the store when the directory is absent or empty. Errors, each with the way out in its text:
//   kRejected     the path can't hold a store (a file, no permission, read-only, foreign files, a
//                 store of the other kind, a store that is not encrypted and a key)
//   kUnavailable  another process has it open (its pid is named), or the disk is full
//   kDenied       it is encrypted, and with another key or none was asked for
//   kUnsupported  a newer Waggle wrote it
//   kCorrupt      damaged, or acknowledged commits are missing
[[nodiscard]] Result<std::unique_ptr<RocksdbStore>> open_rocksdb(const RocksdbOptions& options);

// What a process without privileges can still write to the file system of `path`.
[[nodiscard]] Result<std::uint64_t> free_bytes(const std::string& path);

}  // namespace waggle
