#include "resolver/schema/pattern.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <re2/re2.h>

#include "base/text.h"
#include "resolver/schema/pattern_width.h"

namespace waggle::schema {
namespace {

constexpr std::size_t kPatternBytes = 4096;
constexpr std::int64_t kPatternMemoryBytes = std::int64_t{1} << 20;
constexpr int kLargePatternWeight = 8;  // enough for \p{L}{1,255}
// A class such as \p{L} compiles to over 1,000 instructions, but one byte visits only a few.
constexpr std::size_t kInstructionsPerClass = 16;

// RE2's own \s is ASCII only. Both lists end with a range, so that a '-' after them is a literal.
constexpr std::string_view kSpaceRanges =
    R"(\t-\r \xa0\x{1680}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff}\x{2000}-\x{200a})";
constexpr std::string_view kNonSpaceRanges =
    R"(\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e})"
    R"(\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff})";

bool is_ascii_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// Rewrites the constructs that RE2 spells or reads differently, and leaves the rest for it to
// check.
class PatternTranslator {
 public:
  explicit PatternTranslator(std::string_view source) : rest_(source) {}

  Result<std::string> run() {
    while (!rest_.empty()) {
      Status step;
      if (take("\\"))
        step = escape();
      else if (in_class_)
        class_member();
      else
        step = term();
      if (!step) return std::unexpected(step.error());
    }
    return std::move(out_);
  }

 private:
  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  char next() {
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }

  Status term() {
    if (take("(?=") || take("(?!") || take("(?<=") || take("(?<!"))
      return failed(Code::kRejected,
                    "lookbehind is not supported, and lookahead only directly after a '^' that "
                    "anchors the whole pattern; combine patterns with \"allOf\" and \"not\"");
    if (take("(?<")) {
      out_ += "(?P<";
    } else if (take(".")) {
      out_ += R"([^\n\r\x{2028}\x{2029}])";
    } else if (take("[^]")) {
      out_ += "(?s:.)";
    } else if (take("[]")) {
      out_ += R"([^\x00-\x{10ffff}])";
    } else {
      in_class_ = rest_.front() == '[';
      out_ += next();
    }
    return {};
  }

  void class_member() {
    const char c = next();
    if (c == '[') out_ += '\\';  // or RE2 would read [:alpha:]
    in_class_ = c != ']';
    out_ += c;
  }

  Status escape() {
    if (rest_.empty()) return failed(Code::kRejected, "it ends with a backslash");
    const char c = next();
    if (c == 'u') return unicode_escape();
    if ((c >= '1' && c <= '9') || c == 'k')
      return failed(Code::kRejected, "backreferences are not supported");
    if (c == 's' || c == 'S') {
      const std::string_view ranges = c == 's' ? kSpaceRanges : kNonSpaceRanges;
      out_ += in_class_ ? std::string(ranges) : fmt::format("[{}]", ranges);
    } else if (c == 'c' && !rest_.empty() && is_ascii_letter(rest_.front())) {
      add_scalar(static_cast<std::uint32_t>(next()) % 32);
    } else if (c == 'b' && in_class_) {
      add_scalar('\b');
    } else if (is_ascii_letter(c) && !std::string_view("bBdDfnpPrtvwWx").contains(c)) {
      return failed(Code::kRejected, fmt::format("unknown escape \\{}", c));
    } else {
      out_ += {'\\', c};
    }
    return {};
  }

  Status unicode_escape() {
    if (rest_.starts_with('{')) {
      out_ += "\\x";
      return {};
    }
    std::optional<std::uint32_t> scalar = take_code_unit();
    if (scalar && *scalar >= 0xd800 && *scalar < 0xe000) {
      const std::uint32_t low = take("\\u") ? take_code_unit().value_or(0) : 0;
      if (*scalar >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
        return failed(Code::kRejected, "it has half of a surrogate pair; write \\u{1F41D}");
      scalar = 0x10000 + ((*scalar - 0xd800) << 10) + (low - 0xdc00);
    }
    if (!scalar) return failed(Code::kRejected, "expected four hexadecimal digits after \\u");
    add_scalar(*scalar);
    return {};
  }

  std::optional<std::uint32_t> take_code_unit() {
    std::uint32_t unit = 0;
    if (rest_.size() < 4 ||
        std::from_chars(rest_.data(), rest_.data() + 4, unit, 16).ptr != rest_.data() + 4)
      return std::nullopt;
    rest_.remove_prefix(4);
    return unit;
  }

  void add_scalar(std::uint32_t scalar) { out_ += fmt::format("\\x{{{:x}}}", scalar); }

  std::string_view rest_;
  std::string out_;
  bool in_class_ = false;
};

// Finds `wanted` outside escapes, classes and groups.
std::size_t find_at_top_level(std::string_view source, char wanted) {
  int depth = 0;
  bool in_class = false;
  for (std::size_t i = 0; i < source.size(); ++i) {
    const char c = source[i];
    if (c == '\\')
      ++i;
    else if (in_class || c == '[')
      in_class = c != ']';
    else if (c == wanted && depth == 0)
      return i;
    else if (c == '(' || c == ')')
      depth += c == '(' ? 1 : -1;
  }
  return std::string_view::npos;
}

// "^(?=a)(?!b)c" matches if "^a" does, "^b" does not, and "^c" does.
std::vector<std::pair<std::string, bool>> split_lookaheads(std::string_view source) {
  std::vector<std::pair<std::string, bool>> parts;
  if (!source.starts_with('^') || find_at_top_level(source, '|') != std::string_view::npos)
    return {{std::string(source), true}};
  source.remove_prefix(1);
  while (source.starts_with("(?=") || source.starts_with("(?!")) {
    const std::string_view body = source.substr(3);
    const std::size_t end = find_at_top_level(body, ')');
    if (end == std::string_view::npos || body.find_first_of("*+?{", end) == end + 1) break;
    parts.emplace_back(fmt::format("^(?:{})", body.substr(0, end)), source[2] == '=');
    source = body.substr(end + 1);
  }
  parts.emplace_back(fmt::format("^{}", source), true);
  return parts;
}

}  // namespace

Result<Pattern> Pattern::compile(std::string_view source) {
  if (source.size() > kPatternBytes)
    return failed(Code::kRejected,
                  fmt::format("it has {} bytes; the limit is {}", source.size(), kPatternBytes));
  const auto parts = split_lookaheads(source);
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(kPatternMemoryBytes / std::ssize(parts));
  Pattern pattern;
  for (const auto& [part, must_match] : parts) {
    const Result<std::string> translated = PatternTranslator(part).run();
    if (!translated) return std::unexpected(translated.error());
    auto compiled = std::make_shared<const re2::RE2>(*translated, options);
    if (compiled->error_code() == re2::RE2::ErrorPatternTooLarge && pattern.weight_ == 1) {
      pattern.weight_ = kLargePatternWeight;
      options.set_max_mem(options.max_mem() * kLargePatternWeight);
      compiled = std::make_shared<const re2::RE2>(*translated, options);
    }
    if (compiled->error_code() == re2::RE2::ErrorRepeatSize)
      return failed(Code::kRejected,
                    printable(compiled->error(), 200) +
                        R"(; the limit is 1000, so use "minLength" and "maxLength")");
    if (!compiled->ok()) return failed(Code::kRejected, printable(compiled->error(), 200));
    const auto size = static_cast<std::size_t>(compiled->ProgramSize());
    const std::size_t width = std::min(size, pattern_width(*translated));
    pattern.instructions_ += std::min(size, width * kInstructionsPerClass);
    pattern.conditions_.push_back({std::move(compiled), must_match});
  }
  return pattern;
}

bool Pattern::occurs_in(std::string_view text) const {
  return std::ranges::all_of(conditions_, [&](const Condition& one) {
    return re2::RE2::PartialMatch({text.data(), text.size()}, *one.expression) == one.must_match;
  });
}

}  // namespace waggle::schema
