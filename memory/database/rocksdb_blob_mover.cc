#include "memory/database/rocksdb_blob_mover.h"

#include <memory>

#include "base/bytes.h"
#include "base/limits.h"

namespace waggle {
namespace {

// RocksDB has no call that lists a blob file. After the file's header, each record is
// key_size(8) value_size(8) expiry(8) checksums(8) key value.
constexpr std::size_t kBlobFileHeaderBytes = 30;
constexpr std::size_t kBlobRecordHeaderBytes = 32;
constexpr std::size_t kBlobKeyBytesMax = limits::kIdBytes + limits::kKeyBytes + 64;

}  // namespace

rocksdb::Status BlobMover::select(rocksdb::DB& db, const rocksdb::BlobMetaData& blob) {
  const std::string path = db.GetName() + "/" + blob.blob_file_name;
  std::unique_ptr<rocksdb::RandomAccessFile> file;
  if (rocksdb::Status opened = db.GetEnv()->NewRandomAccessFile(path, &file, {}); !opened.ok())
    return db.GetEnv()->FileExists(path).IsNotFound() ? rocksdb::Status() : opened;
  std::string buffer(kBlobRecordHeaderBytes + kBlobKeyBytesMax, '\0');
  std::uint64_t offset = kBlobFileHeaderBytes;
  for (std::uint64_t i = 0; i < blob.total_blob_count; ++i) {
    rocksdb::Slice bytes;
    if (rocksdb::Status read = file->Read(offset, buffer.size(), &bytes, buffer.data()); !read.ok())
      return read;
    ByteReader record("blob record", bytes.ToStringView());
    const std::uint64_t key_size = record.fixed64();
    offset += kBlobRecordHeaderBytes + key_size + record.fixed64();
    (void)record.take(16);
    const MutexLock lock(mutex_);
    keys_.emplace(record.take(key_size));
  }
  if (offset == kBlobFileHeaderBytes + blob.total_blob_bytes) return {};
  return rocksdb::Status::Corruption(path, "its records do not add up to its size");
}

void BlobMover::clear() {
  const MutexLock lock(mutex_);
  keys_.clear();
}

// For kUndetermined, RocksDB reads the value and calls Filter().
BlobMover::Decision BlobMover::FilterBlobByKey(int, const rocksdb::Slice& key, std::string*,
                                               std::string*) const {
  const MutexLock lock(mutex_);
  return keys_.contains(key.ToString()) ? Decision::kUndetermined : Decision::kKeep;
}

// A value that counts as changed goes to a new blob file.
bool BlobMover::Filter(int, const rocksdb::Slice& key, const rocksdb::Slice& value,
                       std::string* new_value, bool* changed) const {
  const MutexLock lock(mutex_);
  *changed = keys_.erase(key.ToString()) > 0;
  if (*changed) *new_value = value.ToString();
  return false;
}

}  // namespace waggle
