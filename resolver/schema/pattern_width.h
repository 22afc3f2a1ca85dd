#pragma once

// Estimates the cost of matching a regular expression from its structure.

#include <cstddef>
#include <string_view>

namespace waggle::schema {

// An upper bound on the literals and classes that one character of any text is compared with. It is
// 1 for "^[a-z]{1,900}$" and 902 for "a[ab]{900}c". REQUIRES: RE2 has compiled `expression`.
[[nodiscard]] std::size_t pattern_width(std::string_view expression);

}  // namespace waggle::schema
