#pragma once

#include <bitset>
#include <string_view>
#include <vector>

namespace waggle {

inline constexpr std::string_view kPatternBytes = "*?[\\";

// A pattern for one file name, in git's syntax: `*`, `?`, `[a-z]`, `[!a]`, `[[:digit:]]` and
// backslash escapes. It compares bytes, and also matches its own text, which it borrows.
class NamePattern {
 public:
  explicit NamePattern(std::string_view text);

  [[nodiscard]] std::string_view text() const { return text_; }
  // It matches only its own text.
  [[nodiscard]] bool is_plain() const { return steps_.empty(); }
  [[nodiscard]] bool matches(std::string_view name) const;
  // True if some name matches both. Names of route parameters, such as "[id]" and "[userId]", are
  // taken to differ, although both match "d".
  [[nodiscard]] bool overlaps(const NamePattern& other) const;

 private:
  using Bytes = std::bitset<256>;
  struct Step {
    Bytes bytes;
    bool star = false;
  };
  using Steps = std::vector<Step>;

  // Matches a text of this length. `fits(bytes, i)` says whether its byte i can be one of `bytes`.
  template <typename Fits>
  [[nodiscard]] bool accepts(std::size_t length, const Fits& fits) const;
  // `fixed` has no star.
  [[nodiscard]] bool accepts(const Steps& fixed) const;

  std::string_view text_;
  Steps steps_;
  bool has_star_ = false;
  bool has_word_ = false;  // in brackets
};

}  // namespace waggle
