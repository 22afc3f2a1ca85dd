#include "memory/encryption/rocksdb_encryption.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <utility>
#include <vector>

#include <rocksdb/file_system.h>
#include <rocksdb/version.h>

#include "memory/encryption/file_cipher.h"

namespace waggle {
namespace {

using rocksdb::FileOptions;
using rocksdb::FileSystem;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr CipherUse kUse = CipherUse::kDatabase;

// What was read may lie elsewhere than in `scratch`, where it may not be written.
void decrypt(const FileCipher& cipher, std::uint64_t offset, Slice* read, char* scratch) {
  cipher.apply(offset, read->data(), scratch, read->size());
  *read = Slice(scratch, read->size());
}

class SequentialFile final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  // `whole`: its head is. Without one a log would be noise, whose first length most likely lies
  // beyond the end, which recovery takes for a record that was cut short: nothing would be missed.
  SequentialFile(std::unique_ptr<rocksdb::FSSequentialFile> file, FileCipher cipher, bool whole)
      : FSSequentialFileOwnerWrapper(std::move(file)), cipher_(std::move(cipher)), whole_(whole) {}

  IOStatus Read(std::size_t size, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) override {
    if (!whole_) return IOStatus::Corruption("the header of an encrypted file is damaged");
    const IOStatus read = target()->Read(size, options, result, scratch, debug);
    if (!read.ok()) return read;
    decrypt(cipher_, offset_, result, scratch);
    offset_ += result->size();
    return read;
  }
  IOStatus Skip(std::uint64_t size) override {
    offset_ += size;
    return target()->Skip(size);
  }
  IOStatus InvalidateCache(std::size_t offset, std::size_t length) override {
    return target()->InvalidateCache(offset + kCipherHeadBytes, length);
  }
  IOStatus PositionedRead(std::uint64_t, std::size_t, const IOOptions&, Slice*, char*,
                          IODebugContext*) override {
    return IOStatus::NotSupported("direct reads of encrypted files");
  }

 private:
  const FileCipher cipher_;
  const bool whole_;
  std::uint64_t offset_ = 0;  // in the content
};

// Not derived from RocksDB's wrapper, which forwards batched and asynchronous reads to the plain
// file. The base class implements them with Read(), including those that later versions add.
class RandomAccessFile final : public rocksdb::FSRandomAccessFile {
 public:
  RandomAccessFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, FileCipher cipher)
      : file_(std::move(file)), cipher_(std::move(cipher)) {}

  IOStatus Read(std::uint64_t offset, std::size_t size, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* debug) const override {
    const IOStatus read =
        file_->Read(offset + kCipherHeadBytes, size, options, result, scratch, debug);
    if (read.ok()) decrypt(cipher_, offset, result, scratch);
    return read;
  }
  IOStatus Prefetch(std::uint64_t offset, std::size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    return file_->Prefetch(offset + kCipherHeadBytes, size, options, debug);
  }
  void Hint(AccessPattern pattern) override { file_->Hint(pattern); }
  IOStatus InvalidateCache(std::size_t offset, std::size_t length) override {
    return file_->InvalidateCache(offset + kCipherHeadBytes, length);
  }
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 1005
  IOStatus GetFileSize(std::uint64_t* size) override {
    IOStatus status = file_->GetFileSize(size);
    if (status.ok()) *size -= std::min<std::uint64_t>(*size, kCipherHeadBytes);
    return status;
  }
#endif

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  const FileCipher cipher_;
};

class WritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WritableFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string head, FileCipher cipher)
      : FSWritableFileOwnerWrapper(std::move(file)),
        head_(std::move(head)),
        cipher_(std::move(cipher)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    if (data.empty()) return IOStatus::OK();
    // Behind a write that failed nobody knows where the next byte lands.
    if (broken_) return IOStatus::IOError("an earlier write to this file failed");
    const std::size_t head = size_ == 0 ? head_.size() : 0;
    bytes_.resize(head + data.size());
    std::memcpy(bytes_.data(), head_.data(), head);
    cipher_.apply(size_, data.data(), bytes_.data() + head, data.size());
    IOStatus written = target()->Append(Slice(bytes_.data(), bytes_.size()), options, debug);
    broken_ = !written.ok();
    if (written.ok()) size_ += data.size();
    return written;
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus PositionedAppend(const Slice&, std::uint64_t, const IOOptions&,
                            IODebugContext*) override {
    return IOStatus::NotSupported("direct writes of encrypted files");
  }
  IOStatus PositionedAppend(const Slice&, std::uint64_t, const IOOptions&,
                            const rocksdb::DataVerificationInfo&, IODebugContext*) override {
    return IOStatus::NotSupported("direct writes of encrypted files");
  }
  // RocksDB cuts off space that it reserved and did not use. To cut content and go on behind it
  // would put two texts under the same bytes of the stream.
  IOStatus Truncate(std::uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    broken_ |= size != size_;
    return target()->Truncate(on_disk(size), options, debug);
  }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }
  IOStatus InvalidateCache(std::size_t offset, std::size_t length) override {
    return target()->InvalidateCache(offset + kCipherHeadBytes, length);
  }
  IOStatus RangeSync(std::uint64_t offset, std::uint64_t size, const IOOptions& options,
                     IODebugContext* debug) override {
    return target()->RangeSync(offset, on_disk(size), options, debug);
  }
  void PrepareWrite(std::size_t offset, std::size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    target()->PrepareWrite(offset, on_disk(size), options, debug);
  }
  IOStatus Allocate(std::uint64_t offset, std::uint64_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    return target()->Allocate(offset, on_disk(size), options, debug);
  }

 private:
  static std::uint64_t on_disk(std::uint64_t size) {
    return size == 0 ? 0 : size + kCipherHeadBytes;
  }

  const std::string head_;
  const FileCipher cipher_;
  std::uint64_t size_ = 0;  // of the content
  bool broken_ = false;
  std::vector<char> bytes_;  // of the present Append(); keeps its memory
};

// One that is there already. RocksDB opens such a file only to cut off reserved space, or to sync
// it; neither needs its cipher.
class ReopenedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;
  IOStatus Append(const Slice&, const IOOptions&, IODebugContext*) override { return refused(); }
  IOStatus Append(const Slice&, const IOOptions&, const rocksdb::DataVerificationInfo&,
                  IODebugContext*) override {
    return refused();
  }
  IOStatus Truncate(std::uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    return target()->Truncate(size == 0 ? 0 : size + kCipherHeadBytes, options, debug);
  }
  std::uint64_t GetFileSize(const IOOptions& options, IODebugContext* debug) override {
    const std::uint64_t size = target()->GetFileSize(options, debug);
    return size - std::min<std::uint64_t>(size, kCipherHeadBytes);
  }

 private:
  static IOStatus refused() {
    return IOStatus::NotSupported("encrypted files cannot be rewritten");
  }
};

class EncryptedFiles final : public rocksdb::FileSystemWrapper {
 public:
  EncryptedFiles(const std::shared_ptr<FileSystem>& target, const StoreKey& key)
      : FileSystemWrapper(target), key_(key.bytes()), content_key_(derived_key(key, kUse)) {}

  const char* Name() const override { return "WaggleEncryptedFiles"; }

  IOStatus NewSequentialFile(const std::string& name, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* result,
                             IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSSequentialFile> file;
    IOStatus opened = target_->NewSequentialFile(name, options, &file, debug);
    if (!opened.ok()) return opened;
    std::string head(kCipherHeadBytes, '\0');
    std::size_t size = 0;
    for (Slice part(""); opened.ok() && size < head.size(); size += part.size()) {
      opened = file->Read(head.size() - size, options.io_options, &part, head.data() + size, debug);
      if (part.empty()) break;
      std::memmove(head.data() + size, part.data(), part.size());
    }
    head.resize(size);
    if (!opened.ok()) return opened;
    // RocksDB notices it in every other file, and wants to make a new IDENTITY by itself.
    const bool whole = !name.ends_with(".log") || size < kCipherHeadBytes ||
                       check_head(head, kUse, &key_) == HeadState::kFits;
    *result = std::make_unique<SequentialFile>(std::move(file), cipher_of(head), whole);
    return opened;
  }
  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    IOStatus opened = target_->NewRandomAccessFile(name, options, &file, debug);
    if (!opened.ok()) return opened;
    std::string scratch(kCipherHeadBytes, '\0');
    Slice head;
    opened = file->Read(0, scratch.size(), options.io_options, &head, scratch.data(), debug);
    if (opened.ok())
      *result = std::make_unique<RandomAccessFile>(std::move(file), cipher_of(head.ToStringView()));
    return opened;
  }
  IOStatus NewWritableFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    IOStatus opened = target_->NewWritableFile(name, options, &file, debug);
    if (!opened.ok()) return opened;
    const CipherNonce nonce = new_nonce();
    *result = std::make_unique<WritableFile>(std::move(file), cipher_head(key_, kUse, nonce),
                                             FileCipher(content_key_, nonce));
    return opened;
  }
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* result,
                              IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    IOStatus opened = target_->ReopenWritableFile(name, options, &file, debug);
    if (opened.ok()) *result = std::make_unique<ReopenedFile>(std::move(file));
    return opened;
  }
  IOStatus ReuseWritableFile(const std::string&, const std::string&, const FileOptions&,
                             std::unique_ptr<rocksdb::FSWritableFile>*, IODebugContext*) override {
    return refused();
  }
  IOStatus NewRandomRWFile(const std::string&, const FileOptions&,
                           std::unique_ptr<rocksdb::FSRandomRWFile>*, IODebugContext*) override {
    return refused();
  }
  IOStatus NewMemoryMappedFileBuffer(const std::string&,
                                     std::unique_ptr<rocksdb::MemoryMappedFileBuffer>*) override {
    return refused();
  }
  IOStatus Truncate(const std::string&, std::size_t, const IOOptions&, IODebugContext*) override {
    return refused();
  }
  // RocksDB's own log would lie there in the clear. It is off (rocksdb_database.cc).
  IOStatus NewLogger(const std::string&, const IOOptions&, std::shared_ptr<rocksdb::Logger>*,
                     IODebugContext*) override {
    return refused();
  }
  IOStatus GetFileSize(const std::string& name, const IOOptions& options, std::uint64_t* size,
                       IODebugContext* debug) override {
    const IOStatus got = target_->GetFileSize(name, options, size, debug);
    if (got.ok()) *size -= std::min<std::uint64_t>(*size, kCipherHeadBytes);
    return got;
  }
  IOStatus GetChildrenFileAttributes(const std::string& directory, const IOOptions& options,
                                     std::vector<rocksdb::FileAttributes>* result,
                                     IODebugContext* debug) override {
    // NOLINTNEXTLINE(bugprone-parent-virtual-call): the wrapper's would tell the sizes on the disk.
    return FileSystem::GetChildrenFileAttributes(directory, options, result, debug);
  }

 private:
  static IOStatus refused() {
    return IOStatus::NotSupported("encrypted files support only sequential writes");
  }
  // A short head is of a file that a power failure left empty; there is nothing behind it. With a
  // damaged one RocksDB finds no block of a table whole.
  [[nodiscard]] FileCipher cipher_of(std::string_view head) const {
    return {content_key_, head.size() < kCipherHeadBytes ? CipherNonce{} : nonce_of(head)};
  }

  const StoreKey key_;
  const StoreKeyPtr content_key_;
};

}  // namespace

std::shared_ptr<FileSystem> encrypted_files(const StoreKey& key) {
  return std::make_shared<EncryptedFiles>(FileSystem::Default(), key);
}

Status check_database_key(const std::string& path, const StoreKey* key) {
  const std::string name = path + "/CURRENT";
  std::ifstream file(name, std::ios::binary);
  std::string head(kCipherHeadBytes, '\0');
  file.read(head.data(), static_cast<std::streamsize>(head.size()));
  head.resize(static_cast<std::size_t>(file.gcount()));
  if (head.empty()) return {};
  switch (check_head(head, kUse, key)) {
    case HeadState::kFits:
      return {};
    case HeadState::kPlain:
      if (key == nullptr) return {};
      return failed(Code::kRejected,
                    path +
                        ": is not encrypted; omit --store-key. To encrypt a coordinator's store, "
                        "run `waggle snapshot restore` with the key; an agent with an empty outbox "
                        "can start in a new directory");
    case HeadState::kOtherKey:
      return failed(Code::kDenied,
                    path + (key == nullptr ? ": is encrypted; pass its key file with --store-key"
                                           : ": is encrypted with another key; pass the matching "
                                             "key file with --store-key"));
    case HeadState::kDamaged:
      break;
  }
  return failed(Code::kCorrupt,
                name + ": the header of an encrypted file is damaged; restore a backup");
}

}  // namespace waggle
