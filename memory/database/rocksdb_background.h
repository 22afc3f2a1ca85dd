#pragma once

// Follows RocksDB's flushes and compactions, and reports their failures. RocksDB's threads call it.

#include <atomic>

#include <rocksdb/listener.h>

#include "memory/database/rocksdb_manifest_check.h"
#include "memory/task_failures.h"

namespace waggle {

class BackgroundListener final : public rocksdb::EventListener {
 public:
  // Borrows both.
  BackgroundListener(ManifestCheck& manifest, TaskFailures& failures)
      : manifest_(manifest), failures_(failures) {}

  // True once an error has stopped writes, even if they have been resumed since.
  [[nodiscard]] bool has_stopped() const { return has_stopped_; }
  void on_resumed();
  // Updates the manifest's check file, unless `only_if_behind` and the last update worked.
  void note_manifest(bool only_if_behind = false);

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override;
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason reason, rocksdb::Status status,
                            bool* recovers) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;

 private:
  ManifestCheck& manifest_;
  TaskFailures& failures_;
  std::atomic<bool> has_stopped_ = false;
  std::atomic<bool> check_is_behind_ = false;
};

}  // namespace waggle
