#include "protocol/values/content_check.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/json/json_document.h"
#include "base/text.h"

namespace waggle {
namespace {

constexpr std::string_view kJsonByteOrderMark = "\xef\xbb\xbf";
constexpr std::size_t kNumberBytesMax = 4'096;
constexpr std::size_t kUnicodeEscapeBytes = 6;

std::unexpected<Error> malformed_content(std::string why) {
  return failed(Code::kRejected, std::move(why));
}

std::size_t count_leading(std::string_view text, const auto& matches) {
  return static_cast<std::size_t>(std::ranges::find_if_not(text, matches) - text.begin());
}

std::string_view without_cut_character(std::string_view text) {
  for (std::size_t back = 1; back <= std::min<std::size_t>(3, text.size()); ++back) {
    const int length = std::countl_one(static_cast<unsigned char>(text[text.size() - back]));
    if (std::cmp_greater(length, back)) return text.substr(0, text.size() - back);
    if (length != 1) break;
  }
  return text;
}

bool is_json_scalar(std::string_view token) {
  if (token == "true" || token == "false" || token == "null") return true;
  std::string_view rest = token;
  const auto skip = [&](std::string_view one_of) {
    const bool found = !rest.empty() && one_of.contains(rest.front());
    if (found) rest.remove_prefix(1);
    return found;
  };
  const auto skip_digits = [&] {
    const std::size_t count = count_leading(rest, [](char c) { return c >= '0' && c <= '9'; });
    rest.remove_prefix(count);
    return count > 0;
  };
  skip("-");
  if ((!skip("0") && !skip_digits()) || (skip(".") && !skip_digits())) return false;
  // Only a long number or exponent can be out of range. The parser is too slow for the others.
  if (token.size() > 200 || rest.size() > 4 || (rest.size() == 4 && rest[1] >= '0'))
    return parse_json(token).has_value();
  if (!skip("eE")) return rest.empty();
  skip("+-");
  return skip_digits() && rest.empty();
}

// The UTF-16 code unit of a leading \uXXXX.
std::optional<unsigned> escaped_unit(std::string_view text) {
  unsigned unit = 0;
  const char* const end = text.data() + kUnicodeEscapeBytes;
  if (text.starts_with("\\u") && std::from_chars(&text[2], end, unit, 16).ptr == end) return unit;
  return std::nullopt;
}

Result<std::size_t> escape_length(std::string_view text) {
  if (text.size() >= 2 && std::string_view(R"("\/bfnrt)").contains(text[1])) return 2;
  if (text.size() < kUnicodeEscapeBytes) return 0;
  const std::optional<unsigned> first = escaped_unit(text);
  if (!first) return malformed_content("an invalid escape");
  if (*first < 0xd800 || *first > 0xdfff) return kUnicodeEscapeBytes;
  if (text.size() < 2 * kUnicodeEscapeBytes) return 0;
  const unsigned second = escaped_unit(text.substr(kUnicodeEscapeBytes)).value_or(0);
  if (*first < 0xdc00 && second >= 0xdc00 && second <= 0xdfff) return 2 * kUnicodeEscapeBytes;
  return malformed_content("an unpaired surrogate");
}

}  // namespace

Status ContentCheck::add(std::string_view piece) {
  if (!is_needed()) return {};
  std::string joined = std::exchange(partial_, {});
  if (!joined.empty()) piece = joined.append(piece);
  const std::string_view text = without_cut_character(piece);
  if (!is_utf8(text))
    return malformed_content(content_ == ContentType::kText
                                 ? "the value is not UTF-8 text; put it as bytes"
                                 : "the value is not JSON: it is not encoded as UTF-8");
  std::size_t at = 0;
  if (checked_ == 0 && text.starts_with(kJsonByteOrderMark)) at = kJsonByteOrderMark.size();
  if (content_ == ContentType::kText) at = text.size();
  while (at < text.size()) {
    const Result<std::size_t> length = take_token(text.substr(at));
    if (!length)
      return malformed_content(fmt::format("the value is not JSON: {} (byte {})",
                                           length.error().text, checked_ + at + 1));
    if (*length == 0) break;
    at += *length;
  }
  checked_ += at;
  partial_ = piece.substr(at);
  return {};
}

Status ContentCheck::finish() const {
  ContentCheck end = *this;
  // Spaces end a number, and expose a cut character or escape.
  if (Status valid = end.add(std::string(kUnicodeEscapeBytes, ' '));
      !valid || content_ != ContentType::kJson)
    return valid;
  if (end.next_ == Next::kCommaOrClose && end.closers_.empty()) return {};
  return malformed_content("the value is not JSON: it ends too early");
}

Result<std::size_t> ContentCheck::take_token(std::string_view text) {
  using enum Next;
  if (next_ == kRestOfName || next_ == kRestOfString) return take_characters(text);
  const char c = text.front();
  if (c == ' ' || c == '\n' || c == '\r' || c == '\t') return 1;
  const bool may_close = next_ == kValueOrClose || next_ == kNameOrClose || next_ == kCommaOrClose;
  if (may_close && closers_.ends_with(c)) {
    closers_.pop_back();
    next_ = kCommaOrClose;
  } else if (next_ == kValue || next_ == kValueOrClose) {
    return take_value(text);
  } else if (next_ == kName || next_ == kNameOrClose) {
    if (c != '"') return malformed_content("expected a member name in double quotes");
    next_ = kRestOfName;
  } else if (next_ == kColon) {
    if (c != ':') return malformed_content("expected ':'");
    next_ = kValue;
  } else {
    if (closers_.empty()) return malformed_content("expected the end after one value");
    if (c != ',') return malformed_content(fmt::format("expected ',' or '{}'", closers_.back()));
    next_ = closers_.back() == '}' ? kName : kValue;
  }
  return 1;
}

Result<std::size_t> ContentCheck::take_value(std::string_view text) {
  const char first = text.front();
  if (first == '"') {
    next_ = Next::kRestOfString;
    return 1;
  }
  if (first == '[' || first == '{') {
    if (closers_.size() >= kJsonNestingMax)
      return malformed_content(fmt::format("more than {} levels of nesting", kJsonNestingMax));
    closers_ += first == '[' ? ']' : '}';
    next_ = first == '[' ? Next::kValueOrClose : Next::kNameOrClose;
    return 1;
  }
  const std::size_t length = count_leading(text, [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '.' || c == '-' || c == '+' ||
           c == 'E';
  });
  if (length > kNumberBytesMax)
    return malformed_content(fmt::format("a number of more than {} bytes", kNumberBytesMax));
  if (length == text.size()) return 0;
  if (!is_json_scalar(text.substr(0, length))) return malformed_content("expected a valid value");
  next_ = Next::kCommaOrClose;
  return length;
}

Result<std::size_t> ContentCheck::take_characters(std::string_view text) {
  const std::size_t plain =
      count_leading(text, [](unsigned char c) { return c >= ' ' && c != '"' && c != '\\'; });
  if (plain > 0) return plain;
  if (text.front() == '\\') return escape_length(text);
  if (text.front() != '"') return malformed_content("a control character in a string");
  next_ = next_ == Next::kRestOfName ? Next::kColon : Next::kCommaOrClose;
  return 1;
}

std::string ContentCheck::save() const {
  ByteWriter out;
  out.number(checked_);
  out.string(partial_);
  out.string(closers_);
  out.number(std::to_underlying(next_));
  return out.take();
}

std::optional<ContentCheck> ContentCheck::load(ContentType content, std::uint64_t size,
                                               std::string_view saved) {
  ByteReader in("content check", saved);
  ContentCheck check(content);
  check.checked_ = in.number(size);
  check.partial_ = in.string(2 * kNumberBytesMax);
  check.closers_ = in.string(kJsonNestingMax);
  check.next_ = static_cast<Next>(in.number(std::to_underlying(Next::kRestOfString)));
  if (!in.finish() || check.checked_ + check.partial_.size() != size) return std::nullopt;
  return check;
}

}  // namespace waggle
