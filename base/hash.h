#pragma once

// Two hashes. Hash128 (XXH3, 128 bits) finds differences made by accident: content hashes and
// digests. ChainHash (BLAKE2b, RFC 7693, 256 bits) resists an adversary: receipts. Both are taken
// of our own canonical bytes, never of Cap'n Proto bytes, which are not canonical.

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/append_buffer.h"

namespace waggle {

struct Hash128 {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  // Addition and subtraction modulo 2^128: sums of element hashes don't depend on the order.
  Hash128& operator+=(const Hash128& other);
  Hash128& operator-=(const Hash128& other);
  friend auto operator<=>(const Hash128&, const Hash128&) = default;
};
[[nodiscard]] Hash128 hash128(std::string_view bytes);
[[nodiscard]] std::string to_hex(const Hash128& hash);

using ChainHash = std::array<std::uint8_t, 32>;
[[nodiscard]] ChainHash chain_hash(std::string_view bytes);

// Builds canonical bytes: little-endian numbers and length-prefixed strings, nothing optional.
class CanonicalBytes {
 public:
  explicit CanonicalBytes(std::size_t expected = 64) : bytes_(expected) {}
  void u8(std::uint8_t value) { bytes_.append(static_cast<char>(value)); }
  void u64(std::uint64_t value) { bytes_.append_little_endian(value); }
  void text(std::string_view value);
  [[nodiscard]] std::string bytes() const { return std::string(bytes_.view()); }
  [[nodiscard]] Hash128 hash() const { return hash128(bytes_.view()); }

 private:
  AppendBuffer bytes_;
};

}  // namespace waggle
