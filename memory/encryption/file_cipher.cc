#include "memory/encryption/file_cipher.h"

#include <algorithm>
#include <cstring>
#include <tuple>

#include <sodium.h>

#include "base/check.h"
#include "base/hash.h"

namespace waggle {
namespace {

// DO NOT CHANGE: the layout on disk.
//
//   file := "WGLCRYP1" nonce(24) key_id(24) check(8) ciphertext
//
// `key_id` is a keyed BLAKE2b of the first 32 bytes, and `check` the low half of XXH3-128 over the
// first 56. A file under 64 bytes is empty. The store's secret is subkey 3 of the key file, from
// which crypto_kdf derives keys 1 (files), 2 (snapshots) and 100 (`key_id`). A snapshot has the
// magic "WGLCSNP1", and then secretstream frames, each with a length(4) and up to 64 KiB of
// plaintext. The last is tagged FINAL.
constexpr std::size_t kMagicBytes = 8;
constexpr std::size_t kKeyCheckBytes = 24;
constexpr std::size_t kChecked = kMagicBytes + std::tuple_size_v<CipherNonce> + kKeyCheckBytes;
static_assert(kChecked + 8 == kCipherHeadBytes);
constexpr const char* kDeriveContext = "waggle-s";
constexpr std::uint64_t kKeyCheckKey = 100;  // above all CipherUse

constexpr std::size_t kBlockBytes = 64;  // of ChaCha20

std::string_view magic_of(CipherUse use) {
  return use == CipherUse::kDatabase ? "WGLCRYP1" : "WGLCSNP1";
}

StoreKeyPtr derive(const StoreKey& key, std::uint64_t id) {
  WAGGLE_CHECK(sodium_init() >= 0, "libsodium cannot be initialised");
  static_assert(crypto_kdf_KEYBYTES == std::tuple_size_v<StoreKey::Bytes>);
  StoreKey::Bytes bytes{};
  crypto_kdf_derive_from_key(bytes.data(), bytes.size(), id, kDeriveContext, key.bytes().data());
  StoreKeyPtr derived = std::make_shared<const StoreKey>(bytes);
  sodium_memzero(bytes.data(), bytes.size());
  return derived;
}

// Which key it is, told without telling it.
std::string key_check(const StoreKey& key, std::string_view magic_and_nonce) {
  const StoreKeyPtr own = derive(key, kKeyCheckKey);
  std::string check(kKeyCheckBytes, '\0');
  crypto_generichash(reinterpret_cast<unsigned char*>(check.data()), check.size(),
                     reinterpret_cast<const unsigned char*>(magic_and_nonce.data()),
                     magic_and_nonce.size(), own->bytes().data(), own->bytes().size());
  return check;
}

std::string checksum(std::string_view bytes) {
  CanonicalBytes out;
  out.u64(hash128(bytes).low);
  return out.bytes();
}

}  // namespace

CipherNonce new_nonce() {
  CipherNonce nonce{};
  WAGGLE_CHECK(sodium_init() >= 0, "libsodium cannot be initialised");
  randombytes_buf(nonce.data(), nonce.size());
  return nonce;
}

std::string cipher_head(const StoreKey& key, CipherUse use, const CipherNonce& nonce) {
  std::string head(magic_of(use));
  head.append(reinterpret_cast<const char*>(nonce.data()), nonce.size());
  head += key_check(key, head);
  return head + checksum(head);
}

HeadState check_head(std::string_view bytes, CipherUse use, const StoreKey* key) {
  if (!bytes.starts_with(magic_of(use))) return HeadState::kPlain;
  if (bytes.size() < kCipherHeadBytes) return HeadState::kDamaged;
  const std::string_view checked = bytes.substr(0, kChecked);
  if (bytes.substr(kChecked, 8) != checksum(checked)) return HeadState::kDamaged;
  const std::string_view said = checked.substr(kChecked - kKeyCheckBytes);
  const bool ours =
      key != nullptr && said == key_check(*key, checked.substr(0, kChecked - kKeyCheckBytes));
  return ours ? HeadState::kFits : HeadState::kOtherKey;
}

CipherNonce nonce_of(std::string_view head) {
  WAGGLE_CHECK(head.size() >= kCipherHeadBytes, std::to_string(head.size()));
  CipherNonce nonce{};
  std::memcpy(nonce.data(), head.data() + kMagicBytes, nonce.size());
  return nonce;
}

StoreKeyPtr derived_key(const StoreKey& key, CipherUse use) {
  return derive(key, static_cast<std::uint64_t>(use));
}

void FileCipher::apply(std::uint64_t offset, const char* in, char* out, std::size_t size) const {
  const auto xor_at = [this](const unsigned char* from, unsigned char* to, std::size_t count,
                             std::uint64_t block) {
    crypto_stream_xchacha20_xor_ic(to, from, count, nonce_.data(), block, key_->bytes().data());
  };
  const std::size_t within = offset % kBlockBytes;
  const std::size_t first = within == 0 ? 0 : std::min(size, kBlockBytes - within);
  if (first > 0) {  // the rest of a block that was begun
    std::array<unsigned char, kBlockBytes> block{};
    std::memcpy(block.data() + within, in, first);
    xor_at(block.data(), block.data(), within + first, offset / kBlockBytes);
    std::memcpy(out, block.data() + within, first);
    sodium_memzero(block.data(), block.size());
  }
  if (size > first)
    xor_at(reinterpret_cast<const unsigned char*>(in) + first,
           reinterpret_cast<unsigned char*>(out) + first, size - first,
           (offset + first) / kBlockBytes);
}

}  // namespace waggle
