#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace waggle::cli {

// Returns nothing unless the whole text is a number that fits. An integer may be given a base.
template <typename Number>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text, auto... base) {
  Number number = 0;
  const auto [stop, error] = std::from_chars(text.begin(), text.end(), number, base...);
  if (error != std::errc() || stop != text.end()) return std::nullopt;
  return number;
}

}  // namespace waggle::cli
