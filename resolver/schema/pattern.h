#pragma once

// A regular expression of JSON Schema (ECMA-262), translated for RE2. Matching takes time linear in
// the text and constant stack space, so lookaround and backreferences are not supported.

#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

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
  // At worst, matching runs this many instructions for each byte.
  [[nodiscard]] std::size_t instructions() const;

 private:
  explicit Pattern(std::shared_ptr<const re2::RE2> compiled) : compiled_(std::move(compiled)) {}

  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace waggle::schema
