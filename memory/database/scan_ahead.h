#pragma once

// Scans a whole column family on a second thread. When a large store is loaded, reading the rows
// takes about as long as decoding them.

#include <string_view>

#include "base/status.h"
#include "memory/database/rocksdb_database.h"

namespace waggle {

// As RocksdbDatabase::scan(). `visit` runs on the caller's thread, and must not throw.
[[nodiscard]] Status scan_ahead(RocksdbDatabase& database, std::string_view family,
                                const RocksdbDatabase::Visit& visit);

}  // namespace waggle
