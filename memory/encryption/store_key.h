#pragma once

// The secret under which a store's files are encrypted, as 32 bytes. Where it comes from is the
// caller's matter (runtime/io/keys/keys.h derives it from a secret key file); here it is only ever
// held in memory, and wiped there when nobody needs it any more.

#include <array>
#include <cstdint>
#include <memory>

#include <string.h>  // explicit_bzero

namespace waggle {

class StoreKey {
 public:
  using Bytes = std::array<std::uint8_t, 32>;
  explicit StoreKey(const Bytes& bytes) : bytes_(bytes) {}
  ~StoreKey() { explicit_bzero(bytes_.data(), bytes_.size()); }
  StoreKey(const StoreKey&) = delete;
  StoreKey& operator=(const StoreKey&) = delete;

  [[nodiscard]] const Bytes& bytes() const { return bytes_; }

 private:
  Bytes bytes_;
};
// Null: a store that is not encrypted.
using StoreKeyPtr = std::shared_ptr<const StoreKey>;

}  // namespace waggle
