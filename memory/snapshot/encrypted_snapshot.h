#pragma once

// A snapshot of an encrypted store is encrypted too, with the same key: a backup must not say in
// the clear what the disk was not to say. Around the bytes of snapshot_format.h:
//
//   head         64 bytes, as of any encrypted file (file_cipher.h)
//   frame ...    length(4), so many bytes of libsodium's secretstream (XChaCha20-Poly1305)
//   last frame   marked as the last one within its authenticated part; nothing follows
//
// Unlike the store's own files these are authenticated: a changed, missing, moved or repeated frame
// is refused. https://doc.libsodium.org/secret-key_cryptography/secretstream
//
// Bound: a frame holds up to 64 KiB.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "memory/encryption/store_key.h"
#include "memory/snapshot/snapshot_format.h"

namespace waggle {

class SnapshotEncryption {
 public:
  // Without a key everything passes as it is.
  SnapshotEncryption(const StoreKeyPtr& key, SnapshotSink sink);
  ~SnapshotEncryption();
  SnapshotEncryption(const SnapshotEncryption&) = delete;
  SnapshotEncryption& operator=(const SnapshotEncryption&) = delete;

  [[nodiscard]] Status write(std::string_view bytes);
  // REQUIRES: once, last.
  [[nodiscard]] Status finish();

 private:
  struct Stream;
  [[nodiscard]] Status write_frame(bool last);

  const SnapshotSink sink_;
  const std::unique_ptr<Stream> stream_;  // null: without a key
  std::string head_;                      // until it is written
  std::string waiting_;
};

class SnapshotDecryption {
 public:
  // `name`: of the file, for texts. Without a key a file that is not encrypted passes as it is;
  // with one it is refused, since who put it there had no key.
  SnapshotDecryption(std::string name, StoreKeyPtr key, SnapshotSource source);
  ~SnapshotDecryption();
  SnapshotDecryption(const SnapshotDecryption&) = delete;
  SnapshotDecryption& operator=(const SnapshotDecryption&) = delete;

  // As a SnapshotSource. Errors: kDenied (another key, none where one is needed, or one where none
  // is), kCorrupt, those of the source.
  [[nodiscard]] Result<std::size_t> read(char* bytes, std::size_t size);

 private:
  struct Stream;
  [[nodiscard]] Status begin();
  [[nodiscard]] Status next_frame();
  // Fewer bytes: the file ends there.
  [[nodiscard]] Result<std::string> take(std::size_t size);
  [[nodiscard]] std::unexpected<Error> damaged(std::string_view text) const;

  const std::string name_;
  const StoreKeyPtr key_;
  const SnapshotSource source_;
  std::unique_ptr<Stream> stream_;  // null: not begun, or not encrypted
  bool begun_ = false;
  bool over_ = false;
  std::string ready_;  // read and not yet given, from `given_` on
  std::size_t given_ = 0;
};

}  // namespace waggle
