#pragma once

// Patterns of keys: `*` stands for any text, the empty one and '/' included, `?` for exactly one
// byte, everything else for itself. A final '/' stands for "/*", so "plan/" covers the keys below
// it. There is no escape and no character class.

#include <string_view>

namespace waggle {

// Time: at most the product of the lengths, whatever the pattern.
[[nodiscard]] bool glob_match(std::string_view pattern, std::string_view text);
[[nodiscard]] bool has_wildcard(std::string_view text);
// It has no wildcard and no final '/', so it matches itself alone.
[[nodiscard]] bool is_plain_key(std::string_view pattern);
// Some text matches both. Time: the sum of the lengths, where both have a `*` or neither; else at
// most their product over 64, and memory of 32 times the length.
[[nodiscard]] bool globs_overlap(std::string_view a, std::string_view b);
// Every text that matches `inner` matches `outer`. False where that takes more than to let each `*`
// and `?` of `inner` be matched by one of `outer`: of "a*" and "?*" it is told, of "**?" and "?*"
// not.
[[nodiscard]] bool glob_covers(std::string_view outer, std::string_view inner);
// The bytes before the first `*` or `?`: every match begins with them.
[[nodiscard]] std::string_view glob_prefix(std::string_view pattern);

}  // namespace waggle
