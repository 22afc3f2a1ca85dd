#include "base/base64.h"

#include <algorithm>

#include <sodium/utils.h>

namespace waggle {

std::string to_base64(std::string_view bytes) {
  std::string text(sodium_base64_encoded_len(bytes.size(), sodium_base64_VARIANT_ORIGINAL), '\0');
  sodium_bin2base64(text.data(), text.size(), reinterpret_cast<const unsigned char*>(bytes.data()),
                    bytes.size(), sodium_base64_VARIANT_ORIGINAL);
  text.pop_back();  // the terminating zero
  return text;
}

Result<std::string> from_base64(std::string_view text) {
  std::string bytes(text.size() / 4 * 3 + 3, '\0');
  std::size_t size = 0;
  const char* end = nullptr;
  // The library takes bytes of 128 and more for '/'.
  const auto high = std::ranges::find_if(text, [](char c) { return (c & 0x80) != 0; });
  if (high != text.end()) {
    end = text.data() + (high - text.begin());
  } else if (sodium_base642bin(reinterpret_cast<unsigned char*>(bytes.data()), bytes.size(),
                               text.data(), text.size(), nullptr, &size, &end,
                               sodium_base64_VARIANT_ORIGINAL) == 0 &&
             end == text.data() + text.size()) {
    bytes.resize(size);
    return bytes;
  }
  return failed(Code::kRejected,
                "expected base64 with padding (letters, digits, '+', '/', '='), found something "
                "else at byte " +
                    std::to_string(end == nullptr ? 0 : end - text.data()));
}

}  // namespace waggle
