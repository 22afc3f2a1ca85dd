#pragma once

// Numbers of JSON by their value, exactly: no digit is rounded away.

#include <optional>
#include <string>
#include <string_view>

namespace waggle {

// As RFC 6902 asks for it: 100000 and 1e5 are one number. REQUIRES: numbers of JSON. Cost: linear
// in the texts.
[[nodiscard]] bool equal_json_numbers(std::string_view a, std::string_view b);

// Orders two JSON numbers by value.
[[nodiscard]] bool less_json_number(std::string_view a, std::string_view b);

// Written as a whole number, which a signed or unsigned integer of 64 bits holds.
[[nodiscard]] bool is_whole_json_number(std::string_view text);

// Has no fraction, however it is written: 1.0 and 1e400 have none.
[[nodiscard]] bool is_integral_json_number(std::string_view text);

// A text that two numbers share exactly if they are equal.
[[nodiscard]] std::string normalized_json_number(std::string_view text);

// Above 0, with at most 19 significant digits.
[[nodiscard]] bool is_json_divisor(std::string_view text);
// Decimal arithmetic, so 0.3 is a multiple of 0.1. REQUIRES: is_json_divisor(divisor).
[[nodiscard]] bool is_json_multiple(std::string_view text, std::string_view divisor);

// ours + theirs - base: what both changes together make of the base. Nothing: beyond 64 bits.
// REQUIRES: whole numbers, see is_whole_json_number().
[[nodiscard]] std::optional<std::string> sum_of_changes(std::string_view base,
                                                        std::string_view ours,
                                                        std::string_view theirs);

}  // namespace waggle
