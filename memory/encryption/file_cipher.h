#pragma once

// How the bytes of an encrypted file are made: a head, and a stream of bytes that can be read and
// written at any place. file_cipher.cc has the bytes.
//
//   head     64 bytes: magic, a random nonce, by which key, a checksum
//   content  XChaCha20 under a key derived from the store's, with the file's nonce; as long as
//            what it hides (https://doc.libsodium.org/advanced/stream_ciphers/xchacha20)
//
// The head tells a wrong key from damage before a byte of the content is believed.
//
// Safety: a nonce is drawn for each file, and no place of a file is written twice, so no two texts
// meet under the same bytes of the stream. The content is hidden, not authenticated: who can write
// to the disk can flip bits in it. What lies in it has checksums, which notice accidents.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "memory/encryption/store_key.h"

namespace waggle {

inline constexpr std::size_t kCipherHeadBytes = 64;
using CipherNonce = std::array<std::uint8_t, 24>;

// What a file is. DO NOT CHANGE the numbers: they lie on disk and are part of the derived keys.
enum class CipherUse : std::uint8_t { kDatabase = 1, kSnapshot = 2, kClusterLog = 3 };

// Random.
[[nodiscard]] CipherNonce new_nonce();
[[nodiscard]] std::string cipher_head(const StoreKey& key, CipherUse use, const CipherNonce& nonce);

enum class HeadState : std::uint8_t {
  kFits,      // of this key
  kOtherKey,  // whole, and of another key (or no key was given)
  kDamaged,   // begins as a head does
  kPlain,     // no head: the file is not encrypted
};
// `key`: null when there is none. `bytes`: at least as far as the head goes, or the whole file.
[[nodiscard]] HeadState check_head(std::string_view bytes, CipherUse use, const StoreKey* key);
// REQUIRES: as long as a head. Of a damaged one it is a wrong one.
[[nodiscard]] CipherNonce nonce_of(std::string_view head);

// The key of one use, derived from the store's. Wiped with the object.
[[nodiscard]] StoreKeyPtr derived_key(const StoreKey& key, CipherUse use);

// The stream of one file.
class FileCipher {
 public:
  // `key`: a derived one.
  FileCipher(StoreKeyPtr key, const CipherNonce& nonce) : key_(std::move(key)), nonce_(nonce) {}

  // Turns text into cipher and back. `offset`: of the first byte in the content. `in` and `out` may
  // be the same.
  void apply(std::uint64_t offset, const char* in, char* out, std::size_t size) const;

 private:
  StoreKeyPtr key_;
  CipherNonce nonce_;
};

}  // namespace waggle
