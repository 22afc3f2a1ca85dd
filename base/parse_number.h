#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace waggle {

// Empty unless the whole text is a number that fits. An integer may be given a base.
template <typename Number>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text, auto... base) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base...);
  if (error != std::errc() || stop != end) return std::nullopt;
  return number;
}

}  // namespace waggle
