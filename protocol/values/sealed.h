#pragma once

// Sealed values: a register whose writer encrypted it for a group of agents, with a key that the
// coordinator does not have. It is ordered, stored and served like any other; its content type is
// `sealed` and its bytes are
//
//   1   fingerprint of the key (8)   nonce (24)   ciphertext   tag (16)
//
// XChaCha20-Poly1305 over the register's canonical bytes (crdt/scalar_bytes.h) and zeros up to a
// step, so that a length says little. What is authenticated beside it, as canonical bytes
// (base/hash.h): text "waggle-sealed-1", swarm, key. So a value opens where it was written, and not
// under another key or in another swarm.
//
// The nonce is a keyed hash (BLAKE2b, 192 bits) of all that is authenticated and encrypted, as in
// SIV (RFC 5297): nothing random is needed, and the same value of the same key is the same bytes.
// That is what lets agents that don't know each other's values agree in a round, and a write that
// changes nothing be seen as one. What it gives away is that two values of one key are equal.
//
// The step is 32 bytes, and above 512 bytes at most 12%. Nothing is compressed, because the length
// would leak content. A large value is a series of `length(8) sealed`, each sealed for the key
// followed by the byte 0xff. A segment's string is the previous segment's tag (zeros at first), a
// byte that is 1 in the last segment, and up to 262,080 bytes of the value.
//
// Keys of a secret of 32 random bytes: crypto_kdf of libsodium, context "waggle-g", 1 for nonces,
// 2 for the cipher, 3 for the fingerprint. DO NOT CHANGE any of this: values are kept so.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/limits.h"
#include "base/status.h"
#include "crdt/small_types.h"

namespace waggle {

inline constexpr std::size_t kSealedHeadBytes = 1 + 8 + 24;
inline constexpr std::size_t kSealedTagBytes = 16;
// What is encrypted, at least and at most.
inline constexpr std::size_t kSealedStepMin = 32;
inline constexpr std::size_t kSealedStepMax =
    limits::kValueBytes - kSealedHeadBytes - kSealedTagBytes;

// So many bytes are encrypted of so many: a multiple of 32, and of more than 512 at most 12 % more
// (Padme: Nikitin et al., "Reducing Metadata Leakage from Encrypted Files and Communication with
// PURBs", 2019). REQUIRES: at most kSealedStepMax.
[[nodiscard]] std::size_t sealed_step(std::size_t bytes);

class SealingKey {
 public:
  using Secret = std::span<const std::uint8_t, 32>;
  explicit SealingKey(Secret secret);
  ~SealingKey();  // wipes
  SealingKey(const SealingKey&) = delete;
  SealingKey& operator=(const SealingKey&) = delete;

  // Tells keys apart for people and for who opens; no secret.
  [[nodiscard]] std::uint64_t fingerprint() const { return fingerprint_; }
  // Errors: kRejected for a value that does not fit once it is sealed.
  [[nodiscard]] Result<Register> seal(const SwarmId& swarm, const Key& key,
                                      const Register& value) const;
  // Nothing: it is not what somebody with this key sealed for that place.
  [[nodiscard]] std::optional<Register> open(const SwarmId& swarm, const Key& key,
                                             const Register& sealed) const;

 private:
  using Part = std::array<std::uint8_t, 32>;
  Part nonces_{};
  Part cipher_{};
  std::uint64_t fingerprint_ = 0;
};

// The form alone, which needs no key. Errors: kRejected.
[[nodiscard]] Status check_sealed(std::string_view bytes);

// ---- what can't be shown -----------------------------------------------------------------------
//
// Where a value can't be vouched for, its reader gets a register of the content type `sealed` that
// says why instead. It begins with 0 and never leaves the process.

enum class Unopened : std::uint8_t {
  kNoKey = 0,      // sealed with a key that is not at hand
  kForged = 1,     // changed, or moved from another key or swarm
  kNotSealed = 2,  // stands there plain though a key at hand is for it: anybody can have written it
};
[[nodiscard]] std::string_view to_text(Unopened why);  // "no_key", "forged", "not_sealed"
struct SealedNote {
  std::uint64_t fingerprint = 0;  // of the key that it is sealed with, or should be
  Unopened why = Unopened::kNoKey;
};
[[nodiscard]] Register unopened(const SealedNote& note);
// REQUIRES: the content type is `sealed`.
[[nodiscard]] SealedNote note_of(const Register& sealed);
// For people: "sealed, key 035bd1d280d84b95".
[[nodiscard]] std::string to_text(const SealedNote& note);

}  // namespace waggle
