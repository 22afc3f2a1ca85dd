#include "memory/database/rocksdb_background.h"

#include <string>

namespace waggle {
namespace {

constexpr std::string_view kFlushTask = "flushing the store's write buffers";
constexpr std::string_view kCompactionTask = "compacting the store";
constexpr std::string_view kManifestCheckTask = "updating the store's manifest check";

}  // namespace

void BackgroundListener::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                           rocksdb::Status* status) {
  using Cause = rocksdb::BackgroundErrorReason;
  using Severity = rocksdb::Status::Severity;
  const bool compaction = reason == Cause::kCompaction;
  const std::string cause = status->ToString();
  // RocksDB gives up for good on any I/O error but a full disk. A table that could not be written
  // loses nothing, so the job can be repeated. kFlush stands for a write-ahead log instead.
  if (status->IsIOError() && (compaction || reason == Cause::kFlushNoWAL))
    *status = rocksdb::Status(*status, compaction ? Severity::kSoftError : Severity::kHardError);
  if (status->severity() != Severity::kSoftError) has_stopped_ = true;
  if (!compaction) manifest_.set_trusted(false);
  failures_.report(compaction ? kCompactionTask : kFlushTask, failed(Code::kUnavailable, cause));
}

// During RocksDB's own recovery from a full disk, version 9 blocks a stalled write until there is
// space again. RocksdbDatabase recovers instead.
void BackgroundListener::OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/,
                                              rocksdb::Status /*status*/, bool* recovers) {
  *recovers = false;
}

// RocksDB starts a new manifest if the error was in that file.
void BackgroundListener::on_resumed() {
  failures_.report(kFlushTask, {});
  manifest_.set_trusted(true);
  note_manifest();
}

// The logs that a flush makes needless are deleted. A compaction deletes only tables, and a missing
// table is noticed without the check.
void BackgroundListener::OnFlushCompleted(rocksdb::DB* /*db*/,
                                          const rocksdb::FlushJobInfo& /*info*/) {
  note_manifest();
}

void BackgroundListener::OnCompactionCompleted(rocksdb::DB* /*db*/,
                                               const rocksdb::CompactionJobInfo& info) {
  if (info.status.ok()) failures_.report(kCompactionTask, {});
}

void BackgroundListener::note_manifest(bool only_if_behind) {
  if (only_if_behind && !check_is_behind_) return;
  const Status noted = manifest_.note();
  check_is_behind_ = !noted;
  failures_.report(kManifestCheckTask, noted);
}

}  // namespace waggle
