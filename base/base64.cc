// The codec of libsodium runs in constant time, which makes it several times slower. Secret keys
// use that one; see runtime/io/keys/key_file.h.

#include "base/base64.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace waggle {
namespace {

constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::uint8_t kNoBase64Digit = 0xff;
constexpr auto kBase64Values = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(kNoBase64Digit);
  for (std::size_t value = 0; value < kBase64Digits.size(); ++value)
    values[static_cast<std::uint8_t>(kBase64Digits[value])] = static_cast<std::uint8_t>(value);
  return values;
}();

std::unexpected<Error> not_base64(std::size_t at) {
  return failed(Code::kRejected,
                "expected base64 with padding (letters, digits, '+', '/', '='), found something "
                "else at byte " +
                    std::to_string(at));
}

}  // namespace

std::string to_base64(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4, '=');
  char* out = text.data();
  std::uint32_t bits = 0;
  unsigned pending = 0;  // how many of the low bits are not written yet
  for (const char byte : bytes) {
    bits = bits << 8 | static_cast<std::uint8_t>(byte);
    for (pending += 8; pending >= 6;) *out++ = kBase64Digits[bits >> (pending -= 6) & 63];
  }
  if (pending > 0) *out = kBase64Digits[bits << (6 - pending) & 63];
  return text;
}

Result<std::string> from_base64(std::string_view text) {
  std::string bytes(text.size() / 4 * 3 + 2, '\0');
  char* out = bytes.data();
  std::uint32_t bits = 0;
  unsigned pending = 0;
  std::size_t at = 0;
  for (; at < text.size(); ++at) {
    const std::uint8_t value = kBase64Values[static_cast<std::uint8_t>(text[at])];
    if (value == kNoBase64Digit) break;
    bits = bits << 6 | value;
    pending += 6;
    if (pending >= 8) *out++ = static_cast<char>(bits >> (pending -= 8));
  }
  // The unused bits must be zero, so that bytes have only one encoding.
  if (pending == 6 || (bits & ((1U << pending) - 1)) != 0) return not_base64(at);
  const std::size_t end = at + pending / 2;
  while (at < std::min(end, text.size()) && text[at] == '=') ++at;
  if (at != end || end != text.size()) return not_base64(at);
  bytes.resize(static_cast<std::size_t>(out - bytes.data()));
  return bytes;
}

}  // namespace waggle
