#pragma once

// Recognizes text that was saved as UTF-16, so that a parser can name the cause of its failure.

#include <string_view>

namespace waggle {

inline constexpr std::string_view kUtf16Error = "the text is encoded as UTF-16; save it as UTF-8";

// True if the text starts with a UTF-16 byte order mark or with two Latin characters in UTF-16.
[[nodiscard]] inline bool has_utf16_signature(std::string_view text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) return true;
  if (text.size() < 4) return false;
  const bool big_endian = text[0] == '\0' && text[1] != '\0' && text[2] == '\0' && text[3] != '\0';
  const bool little_endian =
      text[0] != '\0' && text[1] == '\0' && text[2] != '\0' && text[3] == '\0';
  return big_endian || little_endian;
}

}  // namespace waggle
