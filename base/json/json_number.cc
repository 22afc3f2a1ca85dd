#include "base/json/json_number.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <limits>

#include "base/check.h"
#include "base/parse_number.h"

namespace waggle {
namespace {

__extension__ using Int128 = __int128;

// 0.digits * 10^exponent, without zeros at either end; zero: no digits, not negative, exponent 0.
struct Decimal {
  bool negative = false;
  std::string digits;
  std::int64_t exponent = 0;
  // The power of ten of the last digit.
  [[nodiscard]] std::int64_t scale() const { return exponent - std::ssize(digits); }
  friend bool operator==(const Decimal&, const Decimal&) = default;
};

// Far from where adding the length of a text could overflow.
constexpr std::int64_t kExponentMax = std::int64_t{1} << 60;

// Nothing: the exponent is beyond counting.
std::optional<Decimal> to_decimal(std::string_view text) {
  Decimal decimal;
  const std::size_t mark = text.find_first_of("eE");
  if (mark != std::string_view::npos) {
    std::string_view exponent = text.substr(mark + 1);
    if (exponent.starts_with('+')) exponent.remove_prefix(1);
    const auto read =
        std::from_chars(exponent.data(), exponent.data() + exponent.size(), decimal.exponent);
    if (read.ec != std::errc() || decimal.exponent > kExponentMax ||
        decimal.exponent < -kExponentMax)
      return std::nullopt;
  }
  bool fraction = false;
  for (const char c : text.substr(0, mark)) {
    if (c == '-') {
      decimal.negative = true;
    } else if (c == '.') {
      fraction = true;
    } else if (c == '0' && decimal.digits.empty()) {
      decimal.exponent -= fraction ? 1 : 0;
    } else {
      decimal.exponent += fraction ? 0 : 1;
      decimal.digits += c;
    }
  }
  decimal.digits.resize(decimal.digits.find_last_not_of('0') + 1);
  return decimal.digits.empty() ? Decimal{} : decimal;
}

std::optional<Int128> to_whole(std::string_view text) {
  if (const auto whole = parse_number<std::int64_t>(text)) return *whole;
  return parse_number<std::uint64_t>(text);
}

}  // namespace

bool equal_json_numbers(std::string_view a, std::string_view b) {
  if (a == b) return true;
  const std::optional<Decimal> first = to_decimal(a);
  return first && first == to_decimal(b);
}

bool less_json_number(std::string_view a, std::string_view b) {
  // The parser rejects overflow, so an exponent out of range belongs to a number that is almost 0.
  Decimal first = to_decimal(a).value_or(Decimal{});
  Decimal second = to_decimal(b).value_or(Decimal{});
  if (first.negative != second.negative) return first.negative;
  if (first.negative) std::swap(first, second);
  if (first.digits.empty() || second.digits.empty()) return !second.digits.empty();
  if (first.exponent != second.exponent) return first.exponent < second.exponent;
  return first.digits < second.digits;
}

bool is_whole_json_number(std::string_view text) {
  return to_whole(text).has_value();
}

bool is_integral_json_number(std::string_view text) {
  if (text.find_first_of(".eE") == std::string_view::npos) return true;
  const std::optional<Decimal> decimal = to_decimal(text);
  return decimal && decimal->scale() >= 0;
}

std::string normalized_json_number(std::string_view text) {
  const std::optional<Decimal> decimal = to_decimal(text);
  if (!decimal) return std::string(text);
  return (decimal->negative ? "-." : ".") + decimal->digits + 'e' +
         std::to_string(decimal->exponent);
}

bool is_json_divisor(std::string_view text) {
  const std::optional<Decimal> decimal = to_decimal(text);
  return decimal && !decimal->negative && !decimal->digits.empty() && decimal->digits.size() <= 19;
}

bool is_json_multiple(std::string_view text, std::string_view divisor) {
  const std::optional<Decimal> value = to_decimal(text);
  const std::optional<Decimal> unit = to_decimal(divisor);
  if (!value || !unit) return false;
  if (value->digits.empty()) return true;
  // The value's last digit is not 0, so no multiple of a coarser unit ends with it.
  const std::int64_t zeros = value->scale() - unit->scale();
  const std::optional<Int128> modulus = to_whole(unit->digits);
  if (zeros < 0 || !modulus) return false;
  Int128 remainder = 0;
  for (const char digit : value->digits) remainder = (remainder * 10 + (digit - '0')) % *modulus;
  // The modulus has fewer than 64 factors of 2 or 5, so further zeros change nothing.
  for (std::int64_t i = 0; remainder != 0 && i < std::min<std::int64_t>(zeros, 64); ++i)
    remainder = remainder * 10 % *modulus;
  return remainder == 0;
}

std::optional<std::string> sum_of_changes(std::string_view base, std::string_view ours,
                                          std::string_view theirs) {
  const auto began = to_whole(base);
  const auto first = to_whole(ours);
  const auto second = to_whole(theirs);
  WAGGLE_CHECK(began && first && second);
  const Int128 sum = *first + *second - *began;
  if (sum > std::numeric_limits<std::uint64_t>::max() ||
      sum < std::numeric_limits<std::int64_t>::min())
    return std::nullopt;
  return sum < 0 ? std::to_string(static_cast<std::int64_t>(sum))
                 : std::to_string(static_cast<std::uint64_t>(sum));
}

}  // namespace waggle
