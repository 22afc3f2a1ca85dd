#include "features/claims/name_pattern.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace waggle {
namespace {

using ByteSet = std::bitset<256>;

void add_byte_range(ByteSet& set, char first, char last) {
  for (unsigned byte = static_cast<unsigned char>(first); byte <= static_cast<unsigned char>(last);
       ++byte)
    set.set(byte);
}

// Adds a class such as "digit". Returns false for an unknown name.
bool add_named_class(ByteSet& set, std::string_view name) {
  // Each class is listed as pairs of a first and a last byte.
  constexpr std::array<std::pair<std::string_view, std::string_view>, 12> kClasses = {{
      {"alnum", "09AZaz"},
      {"alpha", "AZaz"},
      {"blank", "  \t\t"},
      {"cntrl", "\x01\x1f\x7f\x7f"},
      {"digit", "09"},
      {"graph", "!~"},
      {"lower", "az"},
      {"print", " ~"},
      {"punct", "!/:@[`{~"},
      {"space", "  \t\n\r\r"},
      {"upper", "AZ"},
      {"xdigit", "09AFaf"},
  }};
  for (const auto& [known, ranges] : kClasses) {
    if (known != name) continue;
    for (std::size_t i = 0; i < ranges.size(); i += 2)
      add_byte_range(set, ranges[i], ranges[i + 1]);
    return true;
  }
  return false;
}

// Takes one byte from a text that is not empty, and resolves an escape.
char take_byte(std::string_view& text) {
  if (text.size() > 1 && text.front() == '\\') text.remove_prefix(1);
  const char byte = text.front();
  text.remove_prefix(1);
  return byte;
}

// Takes a bracket expression from the front of `text`. Takes nothing if it is malformed.
std::optional<ByteSet> take_brackets(std::string_view& text) {
  std::string_view rest = text.substr(1);
  const bool negated = rest.starts_with('!') || rest.starts_with('^');
  if (negated) rest.remove_prefix(1);
  ByteSet set;
  for (bool first = true; first || !rest.starts_with(']'); first = false) {
    if (rest.empty()) return std::nullopt;
    if (const std::size_t end = rest.starts_with("[:") ? rest.find(']') : 0;
        end != std::string_view::npos && end > 2 && rest[end - 1] == ':') {
      if (!add_named_class(set, rest.substr(2, end - 3))) return std::nullopt;
      rest.remove_prefix(end + 1);
      continue;
    }
    const char low = take_byte(rest);
    add_byte_range(set, low, low);
    if (rest.size() < 2 || rest[0] != '-' || rest[1] == ']') continue;
    rest.remove_prefix(1);
    add_byte_range(set, low, take_byte(rest));
  }
  text = rest.substr(1);
  return negated ? ~set : set;
}

// People list the letters of a set in alphabetical order, as in "[ch]".
bool holds_word(std::string_view brackets) {
  const auto descends = [](char one, char next) {
    return 'a' <= next && next <= one && one <= 'z';
  };
  return brackets.find_first_of("!^:") == std::string_view::npos &&
         std::ranges::adjacent_find(brackets, descends) != brackets.end();
}

}  // namespace

NamePattern::NamePattern(std::string_view text) : text_(text) {
  if (text.find_first_of(kPatternBytes) == std::string_view::npos) return;
  while (!text.empty()) {
    const std::string_view before = text;
    Step& step = steps_.emplace_back();
    if (text.front() == '*' || text.front() == '?') {
      step = {~Bytes(), text.front() == '*'};
      has_star_ = has_star_ || step.star;
      text.remove_prefix(1);
    } else if (const auto set = text.front() == '[' ? take_brackets(text) : std::nullopt) {
      step.bytes = *set;
      const bool is_extension = text_.substr(0, text_.size() - before.size()).ends_with('.');
      if (!is_extension && holds_word(before.substr(0, before.size() - text.size())))
        has_word_ = true;
    } else {
      step.bytes.set(static_cast<unsigned char>(take_byte(text)));
    }
  }
}

// After a mismatch, only the latest star needs to take one more byte.
template <typename Fits>
bool NamePattern::accepts(std::size_t length, const Fits& fits) const {
  std::size_t next = 0;
  std::optional<std::pair<std::size_t, std::size_t>> resume;
  for (std::size_t at = 0; at < length;) {
    if (next < steps_.size() && steps_[next].star) {
      resume = {++next, at};
    } else if (next < steps_.size() && fits(steps_[next].bytes, at)) {
      ++next;
      ++at;
    } else if (resume) {
      next = resume->first;
      at = ++resume->second;
    } else {
      return false;
    }
  }
  while (next < steps_.size() && steps_[next].star) ++next;
  return next == steps_.size();
}

bool NamePattern::accepts(const Steps& fixed) const {
  return accepts(fixed.size(), [&](const Bytes& bytes, std::size_t at) {
    return (bytes & fixed[at].bytes).any();
  });
}

bool NamePattern::matches(std::string_view name) const {
  if (name == text_) return true;
  return !is_plain() && accepts(name.size(), [&](const Bytes& bytes, std::size_t at) {
    return bytes[static_cast<unsigned char>(name[at])];
  });
}

bool NamePattern::overlaps(const NamePattern& other) const {
  if (matches(other.text_) || other.matches(text_)) return true;
  if (is_plain() || other.is_plain()) return false;
  const auto has_only_brackets = [](std::string_view text) {
    return text.find_first_of("*?") == std::string_view::npos;
  };
  if ((has_word_ || other.has_word_) && has_only_brackets(text_) && has_only_brackets(other.text_))
    return false;
  if (!other.has_star_) return accepts(other.steps_);
  if (!has_star_) return other.accepts(steps_);
  // Stars absorb everything between the two beginnings and the two ends.
  const auto agree = [](auto a, auto b) {
    for (; !a->star && !b->star; ++a, ++b)
      if ((a->bytes & b->bytes).none()) return false;
    return true;
  };
  return agree(steps_.begin(), other.steps_.begin()) &&
         agree(steps_.rbegin(), other.steps_.rbegin());
}

}  // namespace waggle
