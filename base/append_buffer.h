#pragma once

// A byte buffer for encoders. Appends are inlined, and short contents need no allocation.

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace waggle {

class AppendBuffer {
 public:
  explicit AppendBuffer(std::size_t expected);

  void append(char byte) { *extend(1) = byte; }
  void append(std::string_view bytes) {
    if (!bytes.empty()) std::memcpy(extend(bytes.size()), bytes.data(), bytes.size());
  }
  void append_little_endian(std::uint64_t value) {
    if constexpr (std::endian::native == std::endian::big) value = std::byteswap(value);
    std::memcpy(extend(sizeof value), &value, sizeof value);
  }

  void append_varint(std::uint64_t value) {
    constexpr std::size_t kLongest = 10;
    char* next = extend(kLongest);
    const char* const end = next + kLongest;
    for (; value >= 0x80; value >>= 7) *next++ = static_cast<char>(value | 0x80);
    *next++ = static_cast<char>(value);
    size_ -= static_cast<std::size_t>(end - next);
  }
  void clear() { size_ = 0; }  // keeps the capacity

  // Valid until the next change.
  [[nodiscard]] std::string_view view() const {
    return {heap_.empty() ? local_.data() : heap_.data(), size_};
  }
  // Leaves the buffer empty.
  [[nodiscard]] std::string take();

 private:
  char* extend(std::size_t count) {
    if (size_ + count > (heap_.empty() ? local_.size() : heap_.size())) [[unlikely]]
      grow(size_ + count);
    char* const end = (heap_.empty() ? local_.data() : heap_.data()) + size_;
    size_ += count;
    return end;
  }
  void grow(std::size_t capacity);

  std::size_t size_ = 0;
  std::string heap_;  // its size is the capacity; empty while `local_` holds the bytes
  std::array<char, 512> local_;
};

}  // namespace waggle
