#pragma once

// Notices a damaged end of a database's manifest. The manifest says which tables and logs are the
// state. RocksDB takes a bad record at its end for one that a power failure tore, and opens the
// families of that record as they were before, while the logs behind them are deleted already.
//
//   after an opening, a flush, and at closing:  length and hash of the synced manifest --> CHECK
//   before an opening:                          the manifest must begin with just that
//
// What stands behind that length may be torn. Another manifest than the noted one is not compared:
// an opening that was cut short leaves it, or a Waggle that knows no CHECK.
//
// Safety: CHECK is never ahead of what is on disk, so it refuses no state that a crash can leave.
//
// Thread-safe: RocksDB's threads call it.

#include <atomic>
#include <mutex>
#include <string>

#include "base/status.h"

namespace rocksdb {
class Env;
}

namespace waggle {

class ManifestCheck {
 public:
  // Of the database at `path`. `env`: of an encrypted one, else null; outlives it.
  ManifestCheck(std::string path, rocksdb::Env* env);

  // What is wrong with the manifest that is in force, with its path; empty: nothing.
  [[nodiscard]] std::string damage() const;
  // Brings CHECK up to date. One that can't be written stays behind, thus safe.
  [[nodiscard]] Status note();
  // After an error a sync may say that all is well and have lost something, so note() does nothing.
  void set_trusted(bool trusted) { failed_ = !trusted; }

 private:
  // False: can't be read.
  [[nodiscard]] bool read(const std::string& name, std::string& bytes) const;
  // The name that CURRENT gives, and that file.
  [[nodiscard]] bool read_manifest(std::string& name, std::string& bytes) const;

  const std::string path_;
  rocksdb::Env* const env_;
  std::atomic<bool> failed_ = false;
  std::mutex mutex_;
  std::string noted_;  // guarded by mutex_
};

}  // namespace waggle
