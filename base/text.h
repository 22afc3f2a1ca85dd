#pragma once

// UTF-8 validation, name checks and conversions of text. The checks fail with kRejected.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace waggle {

// RFC 3629: no overlong form, no surrogate, nothing above U+10FFFF.
[[nodiscard]] bool is_utf8(std::string_view text);
// Replaces each invalid byte with U+FFFD.
[[nodiscard]] std::string to_utf8(std::string text);
// Changes only ASCII letters.
[[nodiscard]] std::string lower_case(std::string_view text);
// Empty if a '%' starts no escape. The result need not be UTF-8.
[[nodiscard]] std::optional<std::string> percent_decode(std::string_view text);
// The number of bytes to insert, delete, replace or swap with a neighbor to get from `a` to `b`.
[[nodiscard]] std::size_t edit_distance(std::string_view a, std::string_view b);

// 1..max bytes. `what` names the text in the error.
[[nodiscard]] Status check_length(std::string_view what, std::string_view text, std::size_t max);
// 1..limits::kKeyBytes bytes of UTF-8.
[[nodiscard]] Status check_key(std::string_view key);
// 1..limits::kIdBytes bytes of UTF-8 without control characters, white space or '/'. Reserved ids
// (starting with '~') pass; the coordinator decides who may use them.
[[nodiscard]] Status check_agent_id(std::string_view id);
[[nodiscard]] Status check_swarm_id(std::string_view id);
// 1..element_limit() bytes.
[[nodiscard]] Status check_element(std::string_view element);

// Escapes control characters and invalid UTF-8 so that the text cannot control a terminal.
// Text longer than `bytes_max` is truncated with "...".
[[nodiscard]] std::string printable(std::string_view text, std::size_t bytes_max = SIZE_MAX);

}  // namespace waggle
