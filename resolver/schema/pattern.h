#pragma once

// A regular expression of JSON Schema (ECMA-262), translated for RE2. Matching takes time linear in
// the text and constant stack space, so backreferences and lookbehind are not supported, and
// lookahead only directly after a leading '^'.

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace re2 {
class RE2;
}

namespace waggle::schema {

class Pattern {
 public:
  // Fails with kRejected for a pattern that is malformed, unsupported or too large.
  [[nodiscard]] static Result<Pattern> compile(std::string_view source);

  // Patterns are not anchored.
  [[nodiscard]] bool occurs_in(std::string_view text) const;
  // At worst, matching runs about this many instructions for each byte.
  [[nodiscard]] std::size_t instructions() const { return instructions_; }
  // Each lookahead is matched separately.
  [[nodiscard]] std::size_t passes() const { return conditions_.size(); }
  // The number of ordinary patterns that could take as much memory.
  [[nodiscard]] std::size_t weight() const { return weight_; }

 private:
  struct Condition {
    std::shared_ptr<const re2::RE2> expression;
    bool must_match = true;
  };

  Pattern() = default;

  std::vector<Condition> conditions_;  // one for each lookahead, and one for the rest
  std::size_t instructions_ = 0;
  std::size_t weight_ = 1;
};

}  // namespace waggle::schema
