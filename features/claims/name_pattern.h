#pragma once

#include <bitset>
#include <string_view>
#include <vector>

namespace waggle {

// A pattern for one file name, in git's syntax: `*`, `?`, `[a-z]`, `[!a]`, `[[:digit:]]` and
// backslash escapes. It compares bytes, and also matches its own text, which it borrows.
class NamePattern {
 public:
  explicit NamePattern(std::string_view text);

  [[nodiscard]] bool matches(std::string_view name) const;
  // True if some name matches both.
  [[nodiscard]] bool overlaps(const NamePattern& other) const;

 private:
  using Bytes = std::bitset<256>;
  struct Step {
    Bytes bytes;
    bool star = false;
  };
  using Steps = std::vector<Step>;

  [[nodiscard]] static Steps literal(std::string_view name);
  // `fixed` has no star.
  [[nodiscard]] static bool accepts(const Steps& pattern, const Steps& fixed);

  std::string_view text_;
  Steps steps_;
  bool has_star_ = false;
};

}  // namespace waggle
