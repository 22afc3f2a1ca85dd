#include "protocol/values/sealed.h"

#include <algorithm>
#include <bit>

#include <fmt/format.h>
#include <sodium.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/hash.h"
#include "crdt/scalar_bytes.h"

namespace waggle {
namespace {

constexpr const char* kSealingContext = "waggle-g";
constexpr char kSealedForm = 1;
constexpr char kNoteForm = 0;
constexpr std::size_t kFingerprintAt = 1;
constexpr std::size_t kNonceAt = kFingerprintAt + 8;
static_assert(kSealedHeadBytes == kNonceAt + crypto_aead_xchacha20poly1305_ietf_NPUBBYTES);
static_assert(kSealedTagBytes == crypto_aead_xchacha20poly1305_ietf_ABYTES);

// What a value is bound to.
std::string place_of(const SwarmId& swarm, const Key& key) {
  CanonicalBytes out(64 + key.value().size());
  out.text("waggle-sealed-1");
  out.text(swarm.value());
  out.text(key.value());
  return out.bytes();
}

std::string nonce_of(std::span<const std::uint8_t, 32> key, std::string_view place,
                     std::string_view plain) {
  std::string nonce(crypto_aead_xchacha20poly1305_ietf_NPUBBYTES, '\0');
  crypto_generichash_state state;
  int failure = crypto_generichash_init(&state, key.data(), key.size(), nonce.size());
  failure |= crypto_generichash_update(&state, octets(place), place.size());
  failure |= crypto_generichash_update(&state, octets(plain), plain.size());
  failure |= crypto_generichash_final(&state, writable_octets(nonce), nonce.size());
  WAGGLE_CHECK(failure == 0, "crypto_generichash");
  return nonce;
}

std::string head_of(char form, std::uint64_t fingerprint) {
  std::string head(1, form);
  for (int shift = 56; shift >= 0; shift -= 8) head += static_cast<char>(fingerprint >> shift);
  return head;
}

std::uint64_t fingerprint_in(std::string_view sealed) {
  std::uint64_t fingerprint = 0;
  for (const char byte : sealed.substr(kFingerprintAt, 8))
    fingerprint = fingerprint << 8 | static_cast<std::uint8_t>(byte);
  return fingerprint;
}

}  // namespace

std::size_t sealed_step(std::size_t bytes) {
  WAGGLE_CHECK(bytes <= kSealedStepMax, "more than can be sealed");
  bytes = std::max(bytes, kSealedStepMin);
  // Only as many leading bits of the length stay as it takes to write the place of the highest.
  const auto highest = static_cast<unsigned>(std::bit_width(bytes)) - 1;
  const auto kept = static_cast<unsigned>(std::bit_width(highest));
  const std::size_t rest = std::max((std::size_t{1} << (highest - kept)) - 1, kSealedStepMin - 1);
  return std::min((bytes + rest) & ~rest, kSealedStepMax);
}

SealingKey::SealingKey(Secret secret) {
  const auto derive = [&](std::uint64_t which, Part& part) {
    WAGGLE_CHECK(crypto_kdf_derive_from_key(part.data(), part.size(), which, kSealingContext,
                                            secret.data()) == 0,
                 "crypto_kdf");
  };
  derive(1, nonces_);
  derive(2, cipher_);
  Part shown{};
  derive(3, shown);
  for (std::size_t i = 0; i < 8; ++i) fingerprint_ = fingerprint_ << 8 | shown[i];
}

SealingKey::~SealingKey() {
  sodium_memzero(nonces_.data(), nonces_.size());
  sodium_memzero(cipher_.data(), cipher_.size());
}

Result<Register> SealingKey::seal(const SwarmId& swarm, const Key& key,
                                  const Register& value) const {
  ByteWriter writer(value.bytes.size() + kSealedStepMin);
  write_register(writer, value);
  std::string plain = writer.take();
  if (plain.size() > kSealedStepMax)
    return failed(Code::kRejected,
                  fmt::format("'{}' is sealed, and a sealed value has at most {} bytes; this one "
                              "has {}",
                              key.value(), kSealedStepMax - (plain.size() - value.bytes.size()),
                              value.bytes.size()));
  plain.resize(sealed_step(plain.size()));
  const std::string place = place_of(swarm, key);
  const std::string nonce = nonce_of(nonces_, place, plain);
  Register sealed{ContentType::kSealed, head_of(kSealedForm, fingerprint_) + nonce};
  sealed.bytes.resize(kSealedHeadBytes + plain.size() + kSealedTagBytes);
  unsigned long long written = 0;
  const int failure = crypto_aead_xchacha20poly1305_ietf_encrypt(
      writable_octets(sealed.bytes) + kSealedHeadBytes, &written, octets(plain), plain.size(),
      octets(place), place.size(), nullptr, octets(nonce), cipher_.data());
  WAGGLE_CHECK(failure == 0 && written == plain.size() + kSealedTagBytes, "can't be encrypted");
  return sealed;
}

std::optional<Register> SealingKey::open(const SwarmId& swarm, const Key& key,
                                         const Register& sealed) const {
  if (sealed.content != ContentType::kSealed || !check_sealed(sealed.bytes) ||
      fingerprint_in(sealed.bytes) != fingerprint_)
    return std::nullopt;
  const std::string_view bytes = sealed.bytes;
  const std::string_view nonce = bytes.substr(kNonceAt, kSealedHeadBytes - kNonceAt);
  const std::string_view body = bytes.substr(kSealedHeadBytes);
  const std::string place = place_of(swarm, key);
  std::string plain(body.size() - kSealedTagBytes, '\0');
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(writable_octets(plain), nullptr, nullptr,
                                                 octets(body), body.size(), octets(place),
                                                 place.size(), octets(nonce), cipher_.data()) != 0)
    return std::nullopt;
  // Safety: the cipher alone can be made to open under two keys, into two values; the hash can't.
  if (nonce_of(nonces_, place, plain) != nonce) return std::nullopt;
  ByteReader reader("sealed value", plain);
  Register value = read_register(reader);
  if (reader.failed() || value.content == ContentType::kSealed) return std::nullopt;
  return value;
}

Status check_sealed(std::string_view bytes) {
  if (bytes.size() < kSealedHeadBytes + kSealedStepMin + kSealedTagBytes ||
      bytes.front() != kSealedForm)
    return failed(Code::kRejected, "sealed value: invalid format; write it with a group key");
  return {};
}

// ---- what can't be shown -----------------------------------------------------------------------

std::string_view to_text(Unopened why) {
  switch (why) {
    case Unopened::kNoKey:
      return "no_key";
    case Unopened::kForged:
      return "forged";
    case Unopened::kNotSealed:
      return "not_sealed";
  }
  return "unrecognised";
}

Register unopened(const SealedNote& note) {
  return {ContentType::kSealed, head_of(kNoteForm, note.fingerprint) + static_cast<char>(note.why)};
}

SealedNote note_of(const Register& sealed) {
  SealedNote note;
  if (sealed.bytes.size() <= kNonceAt) return note;
  note.fingerprint = fingerprint_in(sealed.bytes);
  if (sealed.bytes.front() == kNoteForm) note.why = static_cast<Unopened>(sealed.bytes[kNonceAt]);
  return note;
}

std::string to_text(const SealedNote& note) {
  const std::string key = to_hex(note.fingerprint);
  switch (note.why) {
    case Unopened::kNoKey:
      break;
    case Unopened::kForged:
      return fmt::format(
          "sealed with key {}, but verification failed: it was changed or moved, and is not shown",
          key);
    case Unopened::kNotSealed:
      return fmt::format(
          "not sealed, although group key {} covers it: the value is untrusted and is not shown",
          key);
  }
  return fmt::format("sealed, key {}", key);
}

}  // namespace waggle
