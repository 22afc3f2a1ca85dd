#pragma once

// Makes compactions move the live values out of selected blob files, which RocksDB then deletes.
// RocksDB's own garbage collection can empty a file only together with all older ones. Thread-safe.

#include <set>
#include <string>

#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>

#include "base/mutex.h"

namespace waggle {

class BlobMover final : public rocksdb::CompactionFilter {
 public:
  // Adds the file's keys to the selection. Each is moved once.
  [[nodiscard]] rocksdb::Status select(rocksdb::DB& db, const rocksdb::BlobMetaData& blob);
  void clear();

  const char* Name() const override { return "waggle.BlobMover"; }
  Decision FilterBlobByKey(int level, const rocksdb::Slice& key, std::string* new_value,
                           std::string* skip_until) const override;
  bool Filter(int level, const rocksdb::Slice& key, const rocksdb::Slice& value,
              std::string* new_value, bool* changed) const override;

 private:
  mutable Mutex mutex_;
  mutable std::set<std::string> keys_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
