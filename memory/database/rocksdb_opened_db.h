#pragma once

#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/version.h>

namespace waggle {

// The output parameter of DB::Open().
#if ROCKSDB_MAJOR >= 10
using OpenedDb = std::unique_ptr<rocksdb::DB>;
#else
using OpenedDb = rocksdb::DB*;
#endif

}  // namespace waggle
