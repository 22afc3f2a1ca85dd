#include "base/key_scan.h"

#include <cstddef>

#include "base/glob.h"

namespace waggle {
namespace {

// Keys and patterns are UTF-8, so these bytes are free to stand for a literal `*` and `?`.
constexpr char kLiteralStar = '\xfe';
constexpr char kLiteralQuestionMark = '\xff';

char as_literal(char byte) {
  if (byte == '*') return kLiteralStar;
  return byte == '?' ? kLiteralQuestionMark : byte;
}

// Removes the backslashes, and passes each escaped byte through `literal`.
template <typename Literal>
std::string unescape(std::string_view glob, const Literal& literal) {
  std::string plain;
  for (std::size_t at = 0; at < glob.size(); ++at)
    plain += glob[at] == '\\' && at + 1 < glob.size() ? literal(glob[++at]) : glob[at];
  return plain;
}

}  // namespace

KeyMatcher::KeyMatcher(const KeyScan& scan)
    : scan_(scan), unescaped_(scan.escaped ? unescape(scan.glob, as_literal) : std::string()) {}

bool KeyMatcher::operator()(const Key& key) const {
  if (!scan_.after.empty() && !scan_.precedes(scan_.after, key)) return false;
  if (scan_.glob.empty()) return true;
  if (!scan_.escaped) return glob_match(scan_.glob, key.value());
  std::string text = key.value();
  for (char& byte : text) byte = as_literal(byte);
  return glob_match(unescaped_, text);
}

bool KeyScan::contains(const Key& key) const {
  return KeyMatcher(*this)(key);
}

std::string KeyScan::prefix() const {
  if (!escaped) return std::string(glob_prefix(glob));
  const std::size_t length = glob_prefix(unescape(glob, as_literal)).size();
  return unescape(glob, [](char byte) { return byte; }).substr(0, length);
}

std::string KeyScan::bounding_glob() const {
  return escaped ? unescape(glob, [](char byte) { return byte == '*' ? '?' : byte; }) : glob;
}

bool has_complete_escapes(std::string_view glob) {
  const std::size_t last_other = glob.find_last_not_of('\\');
  return (glob.size() - (last_other + 1)) % 2 == 0;
}

}  // namespace waggle
