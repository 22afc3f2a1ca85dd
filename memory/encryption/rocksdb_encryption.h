#pragma once

// The files of an encrypted database: a file system for RocksDB that hides every byte that RocksDB
// writes (tables, logs, manifest, CURRENT, options) and gives it back in the clear. RocksDB knows
// nothing of it: sizes and offsets are those of the content, the head of each file is ours.
//
//   RocksDB --> encrypted files --> the system's files
//
// An empty file stays empty: the head comes with the first byte. So a file that a power failure
// left without a whole head is one that nobody was told of, and counts as empty.
//
// Only files that grow at their end can be written; that is all that RocksDB does as it is set
// here. The rest (direct I/O, files written in place, logs used again) is refused rather than done
// in a way that would weaken the cipher.

#include <memory>
#include <string>

#include "base/status.h"
#include "memory/encryption/store_key.h"

namespace rocksdb {
class FileSystem;
}

namespace waggle {

// REQUIRES: a key.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> encrypted_files(const StoreKey& key);

// Whether the database at `path` can be read with that key (null: none), looked up in its CURRENT
// before RocksDB sees it. Errors: kDenied (it is encrypted, and not with this key), kRejected (it
// is not encrypted), kCorrupt. A missing CURRENT is for RocksDB to tell.
[[nodiscard]] Status check_database_key(const std::string& path, const StoreKey* key);

}  // namespace waggle
