#include "ops/input/op_words.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "base/text.h"
#include "ops/input/nearest.h"

namespace waggle::cli {
namespace {

using enum ValueType;

constexpr std::array<std::string_view, 4> kKinds = {"integer", "natural", "real", "bytes"};

std::unexpected<Error> not_one_of(std::string_view word, const std::vector<std::string>& known) {
  std::string names;
  for (const std::string& name : known) names += (names.empty() ? "" : "|") + name;
  return failed(Code::kRejected, fmt::format("'{}' is not one of {}{}", printable(word, 64), names,
                                             did_you_mean(word, known)));
}

// No "inf" and no "nan", which from_chars() reads too.
std::optional<double> real_of(std::string_view text) {
  const std::optional<double> number = parse_number<double>(text);
  return number && std::isfinite(*number) ? number : std::nullopt;
}

}  // namespace

Result<ValueType> field_type_of(std::string_view word) {
  if (word == "text" || word == "json" || word == "bytes") return kRegister;
  if (const std::optional<ValueType> type = value_type_of(word)) return *type;
  std::vector<std::string> known;
  for (const ValueType type : kValueTypes) known.emplace_back(to_text(type));
  return not_one_of(word, known);
}

Result<Scalar> scalar_of(const std::string& text, std::string_view kind) {
  if (!kind.empty() && std::ranges::find(kKinds, kind) == kKinds.end())
    return not_one_of(kind, {kKinds.begin(), kKinds.end()});
  if (kind == "bytes") return Scalar(text);
  const bool any = kind.empty();
  if (any || kind == "integer")
    if (const auto number = parse_number<std::int64_t>(text)) return Scalar(*number);
  if (any || kind == "natural")
    if (const auto number = parse_number<std::uint64_t>(text)) return Scalar(*number);
  if (any || kind == "real")
    if (const auto number = real_of(text)) return checked(Scalar(*number));
  const std::string found = printable(text, 64);
  if (kind == "integer")
    return failed(Code::kRejected,
                  fmt::format("expected a signed 64-bit integer, got '{}'", found));
  if (kind == "natural")
    return failed(Code::kRejected,
                  fmt::format("expected an unsigned 64-bit integer, got '{}'", found));
  return failed(Code::kRejected,
                fmt::format("expected a number in the range of a double, got '{}'", found));
}

Result<std::vector<std::string>> field_path(std::string_view text) {
  if (!text.starts_with('/')) return std::vector{std::string(text)};
  std::vector<std::string> path;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '/') {
      path.emplace_back();
    } else if (text[i] != '~') {
      path.back() += text[i];
    } else if (text.substr(i).starts_with("~0") || text.substr(i).starts_with("~1")) {
      path.back() += text[++i] == '0' ? '~' : '/';
    } else {
      return failed(
          Code::kRejected,
          fmt::format("'{}' is not a valid path: after '~' expected 0 for '~' or 1 for '/'",
                      printable(text, 128)));
    }
  }
  return path;
}

}  // namespace waggle::cli
