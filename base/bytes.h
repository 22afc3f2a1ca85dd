#pragma once

// Our own canonical encoding, of which values, operations and deltas are made: equal content gives
// equal bytes, and a reader refuses every other spelling, so the bytes may be compared and hashed.
//
// Numbers are varints: seven bits a byte, low ones first, the top bit set on all bytes but the
// last, no longer than needed; numbers with a sign are folded first (0, -1, 1, -2, ... become 0, 1,
// 2, 3,
// ...). Strings are a length and so many bytes.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/append_buffer.h"
#include "base/status.h"

namespace waggle {

// The bytes of a string, as C libraries such as libsodium take them.
[[nodiscard]] inline const unsigned char* octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
[[nodiscard]] inline unsigned char* writable_octets(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

class ByteWriter {
 public:
  explicit ByteWriter(std::size_t expected = 64) : bytes_(expected) {}
  void u8(std::uint8_t value) { bytes_.append(static_cast<char>(value)); }
  void number(std::uint64_t value) { bytes_.append_varint(value); }
  void signed_number(std::int64_t value) {
    number((static_cast<std::uint64_t>(value) << 1) ^ (value < 0 ? UINT64_MAX : 0));
  }
  void fixed64(std::uint64_t value) { bytes_.append_little_endian(value); }
  void string(std::string_view value) {
    number(value.size());
    raw(value);
  }
  void raw(std::string_view bytes) { bytes_.append(bytes); }
  [[nodiscard]] std::string_view view() const { return bytes_.view(); }
  [[nodiscard]] std::string take() { return bytes_.take(); }
  void clear() { bytes_.clear(); }

 private:
  AppendBuffer bytes_;
};

// Takes bytes off the front. After the first thing that isn't as expected it is failed() and gives
// zeros and empty strings, so a decoder may check once, at its end and in its loops.
class ByteReader {
 public:
  // `what` is named in the text of a refusal and must outlive the reader.
  ByteReader(std::string_view what, std::string_view bytes) : what_(what), rest_(bytes) {}

  [[nodiscard]] bool failed() const { return !text_.empty(); }
  [[nodiscard]] bool at_end() const { return rest_.empty(); }
  [[nodiscard]] std::size_t remaining() const { return rest_.size(); }
  void fail(std::string_view text);
  // kRejected with the first failure's text, or for bytes that are left over.
  [[nodiscard]] Status finish();
  // Returns `value` if finish() succeeds, and otherwise its error with the given code.
  template <typename T>
  [[nodiscard]] Result<T> finish(T value, Code code = Code::kRejected) {
    if (Status whole = finish(); !whole)
      return std::unexpected(Error{code, std::move(whole.error().text)});
    return value;
  }

  // What comes next, without taking it; empty where there is less.
  [[nodiscard]] std::string_view ahead(std::size_t size) const {
    return size <= rest_.size() ? rest_.substr(0, size) : std::string_view();
  }
  [[nodiscard]] std::string_view take(std::size_t size);
  [[nodiscard]] std::uint8_t u8();
  [[nodiscard]] std::uint64_t number(std::uint64_t max = UINT64_MAX) {
    const std::uint64_t first = rest_.empty() ? 0x80 : static_cast<std::uint8_t>(rest_.front());
    if (first >= 0x80 || first > max) return long_number(max);
    rest_.remove_prefix(1);
    return first;
  }
  // A value of an enumeration that counts from 0 to `last`.
  template <typename Enum>
  [[nodiscard]] Enum enumerator(Enum last) {
    return static_cast<Enum>(number(std::to_underlying(last)));
  }
  [[nodiscard]] std::int64_t signed_number();
  [[nodiscard]] std::uint64_t fixed64();
  // A count of things of at least `least` bytes each, so it can't exceed what is there.
  [[nodiscard]] std::size_t count(std::size_t least);
  [[nodiscard]] std::string_view string(std::size_t max) { return take(number(max)); }
  // A string within the limit for an element of a set or list.
  [[nodiscard]] std::string_view element();

 private:
  [[nodiscard]] std::uint64_t long_number(std::uint64_t max);

  std::string_view what_;
  std::string_view rest_;
  std::string text_;
};

}  // namespace waggle
