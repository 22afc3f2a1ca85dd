#include "ops/config/toml_limits.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::cli {
namespace {

// Returns the position after the string that opens at `start`.
std::size_t skip_toml_string(std::string_view text, std::size_t start) {
  const char quote = text[start];
  const bool multiline = text.substr(start).starts_with(std::string(3, quote));
  const std::string delimiter(multiline ? 3 : 1, quote);
  for (std::size_t i = start + delimiter.size(); i < text.size(); ++i) {
    if (quote == '"' && text[i] == '\\') {
      ++i;
    } else if (text.substr(i).starts_with(delimiter)) {
      // The content of a multi-line string may itself end with quotes.
      return multiline ? text.find_first_not_of(quote, i) : i + 1;
    }
  }
  return text.size();
}

}  // namespace

Status check_toml_limits(std::string_view text, const std::string& path) {
  const auto error_at = [&](std::size_t position, std::string_view cause) {
    const auto line = std::ranges::count(text.substr(0, position), '\n') + 1;
    return failed(Code::kRejected, fmt::format("{}:{}: {}", path, line, cause));
  };
  if (text.size() > kTomlBytesMax)
    return error_at(0, fmt::format("the file exceeds the limit of {} MiB", kTomlBytesMax >> 20));

  std::size_t parts = 1;
  for (std::size_t i = 0; i < text.size();) {
    const char c = text[i];
    if (c == '\n' || c == '=' || c == ',') parts = 1;
    if (c == '.') ++parts;
    if (parts > kTomlKeyPartsMax)
      return error_at(i,
                      fmt::format("a dotted key exceeds the limit of {} parts", kTomlKeyPartsMax));
    if (c == '"' || c == '\'') {
      i = skip_toml_string(text, i);
    } else {
      i = c == '#' ? text.find_first_of("\r\n", i) : i + 1;
    }
  }
  return {};
}

}  // namespace waggle::cli
