#include "memory/replicated/record_sealer.h"

#include <algorithm>

#include <sodium.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "memory/encryption/file_cipher.h"

namespace waggle::cluster {
namespace {

constexpr std::size_t kNonceBytes = crypto_aead_xchacha20poly1305_ietf_NPUBBYTES;
constexpr std::size_t kTagBytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;

std::string record_checksum(std::string_view context, std::string_view record) {
  Hash128 sum = hash128(record);
  sum += hash128(context);
  CanonicalBytes out;
  out.u64(sum.low);
  out.u64(sum.high);
  return out.bytes();
}

}  // namespace

std::string entry_place(std::int64_t seq, std::int64_t term) {
  return "log entry " + std::to_string(seq) + " (term " + std::to_string(term) + ")";
}

std::string part_place(std::int64_t checkpoint, std::int64_t part) {
  return "part " + std::to_string(part) + " of checkpoint " + std::to_string(checkpoint);
}

RecordSealer::RecordSealer(std::string_view cluster_id, std::int64_t shard, const StoreKeyPtr& key)
    : identity_("shard " + std::to_string(shard) + " of cluster " + std::string(cluster_id)),
      key_(key ? derived_key(*key, CipherUse::kClusterLog) : nullptr) {}

std::string RecordSealer::seal(const std::string& place, std::string record) const {
  const std::string context = place + " of " + identity_;
  if (!key_) {
    record += record_checksum(context, record);
    return record;
  }
  const CipherNonce nonce = new_nonce();
  std::string body(kNonceBytes + record.size() + kTagBytes, '\0');
  std::ranges::copy(nonce, writable_octets(body));
  crypto_aead_xchacha20poly1305_ietf_encrypt(
      writable_octets(body) + kNonceBytes, nullptr, octets(record), record.size(), octets(context),
      context.size(), nullptr, nonce.data(), key_->bytes().data());
  return body;
}

Result<std::string> RecordSealer::open(const std::string& place, std::string_view body) const {
  const std::string context = place + " of " + identity_;
  if (!key_ && body.size() >= kTagBytes) {
    const std::string_view record = body.substr(0, body.size() - kTagBytes);
    if (record_checksum(context, record) == hash_of(body)) return std::string(record);
  } else if (key_ && body.size() >= kNonceBytes + kTagBytes) {
    std::string record(body.size() - kNonceBytes - kTagBytes, '\0');
    if (crypto_aead_xchacha20poly1305_ietf_decrypt(
            writable_octets(record), nullptr, nullptr, octets(body) + kNonceBytes,
            body.size() - kNonceBytes, octets(context), context.size(), octets(body),
            key_->bytes().data()) == 0)
      return record;
  }
  return failed(Code::kCorrupt, context + " is damaged");
}

std::string_view RecordSealer::hash_of(std::string_view body) {
  return body.substr(body.size() - kTagBytes);
}

std::string key_fingerprint(const StoreKeyPtr& key) {
  if (!key) return {};
  const StoreKeyPtr derived = derived_key(*key, CipherUse::kClusterLog);
  std::string fingerprint(crypto_generichash_BYTES, '\0');
  crypto_generichash(writable_octets(fingerprint), fingerprint.size(), derived->bytes().data(),
                     derived->bytes().size(), nullptr, 0);
  return fingerprint;
}

}  // namespace waggle::cluster
