#include "base/bytes.h"

#include <fmt/format.h>

#include "base/element.h"

namespace waggle {

void ByteReader::fail(std::string_view text) {
  if (text_.empty()) text_ = fmt::format("{}: {}", what_, text);
  rest_ = {};
}

Status ByteReader::finish() {
  if (!failed() && !at_end()) fail("unexpected trailing bytes");
  if (!failed()) return {};
  return waggle::failed(Code::kRejected, text_);
}

std::string_view ByteReader::take(std::size_t size) {
  if (size > rest_.size()) {
    fail(fmt::format("expected {} more bytes, got {}", size, rest_.size()));
    return {};
  }
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

std::uint8_t ByteReader::u8() {
  const std::string_view byte = take(1);
  return byte.empty() ? 0 : static_cast<std::uint8_t>(byte[0]);
}

std::uint64_t ByteReader::long_number(std::uint64_t max) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    if (rest_.empty()) return fail("unexpected end of input in a number"), 0;
    const auto byte = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    if (shift == 63 && byte > 1) return fail("number exceeds 64 bits"), 0;
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if ((byte & 0x80) != 0) continue;
    if (byte == 0 && shift > 0) return fail("number has an overlong encoding"), 0;
    if (value > max) return fail(fmt::format("expected a number up to {}, got {}", max, value)), 0;
    return value;
  }
  return fail("number exceeds 64 bits"), 0;
}

std::size_t ByteReader::count(std::size_t least) {
  const std::uint64_t count = number(rest_.size());
  if (count > rest_.size() / least)
    fail(fmt::format("expected a number up to {}, got {}", rest_.size() / least, count));
  return failed() ? 0 : count;
}

std::int64_t ByteReader::signed_number() {
  const std::uint64_t folded = number();
  return static_cast<std::int64_t>((folded >> 1) ^ ((folded & 1) != 0 ? UINT64_MAX : 0));
}

std::uint64_t ByteReader::fixed64() {
  std::uint64_t value = 0;
  unsigned shift = 0;
  for (const char c : take(8)) {
    value |= std::uint64_t{static_cast<std::uint8_t>(c)} << shift;
    shift += 8;
  }
  return value;
}

std::string_view ByteReader::element() {
  const std::string_view bytes = string(limits::kValueBytes);
  if (bytes.size() <= element_limit(bytes)) return bytes;
  fail(fmt::format("expected at most {} bytes in an element, got {}", element_limit(bytes),
                   bytes.size()));
  return {};
}

}  // namespace waggle
