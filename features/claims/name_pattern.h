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
  // True for a name such as "[id].tsx", which covers only its own text although it matches "d.tsx".
  [[nodiscard]] bool is_route() const {
    return has_word_ && text_.find_first_of("*?") == std::string_view::npos;
  }
  // False if no name is covered by both.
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
