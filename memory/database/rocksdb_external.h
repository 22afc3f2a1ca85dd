#pragma once

// A database that someone else opens and makes durable. A store on top of it has no lock file or
// marker of its own, and passes every write batch to write().

#include <memory>

#include <rocksdb/write_batch.h>

#include "memory/database/rocksdb_database.h"

namespace waggle {

class ExternalDatabase {
 public:
  virtual ~ExternalDatabase() = default;
  [[nodiscard]] virtual std::shared_ptr<RocksdbDatabase> database() = 0;
  // Makes the batch durable and applies it. After an error its outcome is unknown.
  [[nodiscard]] virtual Status write(rocksdb::WriteBatch& batch) = 0;
  // See RocksdbStore::in_place().
  [[nodiscard]] virtual bool in_place() const = 0;
  // Retries failed background work.
  virtual void retry_failed_work() = 0;
};

}  // namespace waggle
