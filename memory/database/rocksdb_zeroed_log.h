#pragma once

// Keeps written zeros ahead of the end of RocksDB's write-ahead log while commits are small. A sync
// then changes no file size, which saves a journaling file system one of its two device flushes.
//
// After a power failure, any sectors of the unsynced records may still be zero. So readers get a
// log without its zeros and without such a torn tail. All other damage is left for RocksDB to
// report. The zeros are never encrypted, since that would reveal the key stream.

#include <cstddef>
#include <memory>
#include <string_view>

namespace rocksdb {
class FileSystem;
}

namespace waggle {

// At most this many unsynced bytes are written over zeros, so nothing earlier can be torn.
inline constexpr std::size_t kTornLogBytes = std::size_t{64} << 10;

// `header_bytes`: what `files` stores in front of a file's content.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_zeroed_logs(
    const std::shared_ptr<rocksdb::FileSystem>& files, std::size_t header_bytes);

// How many bytes of a log's tail are to be read. The tail starts at one of the log's blocks, and is
// given both as it is stored and decrypted.
[[nodiscard]] std::size_t readable_log_bytes(std::string_view stored, std::string_view content);

}  // namespace waggle
