#include "base/text.h"

#include <algorithm>
#include <cstring>
#include <vector>

#include <absl/strings/ascii.h>
#include <boost/locale/utf.hpp>
#include <fmt/format.h>
#include <kj/encoding.h>

#include "base/element.h"
#include "base/excerpt.h"
#include "base/limits.h"

namespace waggle {
namespace {

constexpr char32_t kNoCharacter = 0xffffffff;

// Returns the character at `at` and moves past it, or kNoCharacter if the bytes are not UTF-8.
char32_t next_character(std::string_view text, std::size_t& at) {
  namespace utf = boost::locale::utf;
  const char* next = text.data() + at;
  const utf::code_point character = utf::utf_traits<char>::decode(next, text.data() + text.size());
  if (character == utf::illegal || character == utf::incomplete) return kNoCharacter;
  at = static_cast<std::size_t>(next - text.data());
  return character;
}

bool is_control(char32_t c) {
  return c < 0x20 || (c >= 0x7f && c <= 0x9f);
}

// Unicode's White_Space beyond the control characters.
bool is_space(char32_t c) {
  return c == 0x20 || c == 0xa0 || c == 0x1680 || (c >= 0x2000 && c <= 0x200a) || c == 0x2028 ||
         c == 0x2029 || c == 0x202f || c == 0x205f || c == 0x3000;
}

Status check_id(std::string_view what, std::string_view id) {
  if (Status length = check_length(what, id, limits::kIdBytes); !length) return length;
  if (std::ranges::all_of(id, [](char c) { return c > ' ' && c <= '~' && c != '/'; })) return {};
  for (std::size_t at = 0; at < id.size();) {
    const std::size_t start = at;
    const char32_t c = next_character(id, at);
    if (c == kNoCharacter)
      return failed(Code::kRejected, fmt::format("{}: invalid UTF-8 at byte {}", what, start));
    if (is_control(c) || is_space(c) || c == '/')
      return failed(
          Code::kRejected,
          fmt::format(
              "{}: expected no control character, white space or '/', got U+{:04X} at byte {}",
              what, static_cast<std::uint32_t>(c), start));
  }
  return {};
}

// Embeddings, overrides and isolates reorder the text after them. Returns 0 for anything else.
char32_t bidi_control_at(std::string_view text, std::size_t at) {
  if (text[at] != '\xe2') return 0;
  const char32_t c = next_character(text, at);
  return (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069) ? c : 0;
}

}  // namespace

Status check_length(std::string_view what, std::string_view text, std::size_t max) {
  if (text.empty() || text.size() > max) [[unlikely]]
    return failed(Code::kRejected,
                  fmt::format("{}: expected 1..{} bytes, got {}", what, max, text.size()));
  return {};
}

bool is_utf8(std::string_view text) {
  std::size_t at = 0;
  while (at < text.size()) {
    // Eight bytes of ASCII at a time.
    while (text.size() - at >= sizeof(std::uint64_t)) {
      std::uint64_t block = 0;
      std::memcpy(&block, text.data() + at, sizeof block);
      if ((block & 0x8080808080808080) != 0) break;
      at += sizeof block;
    }
    if (at < text.size() && next_character(text, at) == kNoCharacter) return false;
  }
  return true;
}

std::string to_utf8(std::string text) {
  if (is_utf8(text)) return text;
  std::string readable;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t start = at;
    if (next_character(text, at) != kNoCharacter) {
      readable.append(text, start, at - start);
    } else {
      readable += "\xef\xbf\xbd";
      ++at;
    }
  }
  return readable;
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  absl::AsciiStrToLower(&lower);
  return lower;
}

std::optional<std::string> percent_decode(std::string_view text) {
  const auto decoded = kj::decodeUriComponent(kj::arrayPtr(text.data(), text.size()));
  if (decoded.hadErrors) return std::nullopt;
  return std::string(decoded.cStr(), decoded.size());
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  // Optimal string alignment, three rows of its table.
  std::vector<std::size_t> before(b.size() + 1), above(b.size() + 1), row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) above[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t replaced = above[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      row[j] = std::min({above[j] + 1, row[j - 1] + 1, replaced});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = std::min(row[j], before[j - 2] + 1);
    }
    std::swap(before, above);
    std::swap(above, row);
  }
  return above[b.size()];
}

Status check_key(std::string_view key) {
  if (Status length = check_length("key", key, limits::kKeyBytes); !length) return length;
  if (!is_utf8(key)) return failed(Code::kRejected, "key: expected UTF-8, got other bytes");
  return {};
}

Status check_agent_id(std::string_view id) {
  return check_id("agent id", id);
}

Status check_swarm_id(std::string_view id) {
  return check_id("swarm id", id);
}

Status check_element(std::string_view element) {
  return check_length("element", element, element_limit(element));
}

std::string printable(std::string_view text, std::size_t bytes_max) {
  if (text.size() > bytes_max) return printable(beginning_of(text, bytes_max));
  const bool whole = is_utf8(text);
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    // U+0080..U+009F are control characters too.
    const bool c1 = byte == 0xc2 && i + 1 < text.size() && (text[i + 1] & 0xe0) == 0x80;
    if (byte == '\n') {
      out += "\\n";
    } else if (byte == '\t') {
      out += "\\t";
    } else if (byte < 0x20 || byte == 0x7f || (byte >= 0x80 && !whole)) {
      out += fmt::format("\\x{:02x}", byte);
    } else if (c1) {
      out += fmt::format("\\u{:04x}", static_cast<unsigned char>(text[++i]));
    } else if (const char32_t bidi = bidi_control_at(text, i)) {
      out += fmt::format("\\u{:04x}", static_cast<std::uint32_t>(bidi));
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

}  // namespace waggle
