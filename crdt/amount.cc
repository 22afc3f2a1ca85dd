#include "crdt/amount.h"

#include <charconv>
#include <optional>
#include <ostream>

#include <fmt/format.h>

#include "base/text.h"

namespace waggle {
namespace {

// A number as `digits` times 10 to the power of `exponent`. The digits have no outer zeros.
struct DecimalDigits {
  bool negative = false;
  std::string digits;
  std::int64_t exponent = 0;
};

bool take_sign(std::string_view& text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  return negative;
}

std::string_view take_digits(std::string_view& text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(digits.size());
  return digits;
}

std::optional<DecimalDigits> split_decimal(std::string_view text) {
  DecimalDigits number;
  number.negative = take_sign(text);
  number.digits = take_digits(text);
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    const std::string_view places = take_digits(text);
    number.digits += places;
    number.exponent = -std::ssize(places);
  }
  if (number.digits.empty()) return std::nullopt;
  if (text.starts_with('e') || text.starts_with('E')) {
    text.remove_prefix(1);
    const bool down = take_sign(text);
    const std::string_view digits = take_digits(text);
    if (digits.empty()) return std::nullopt;
    std::int32_t power = INT32_MAX;  // stays if the digits do not fit
    std::from_chars(digits.data(), digits.data() + digits.size(), power);
    number.exponent += down ? -power : power;
  }
  if (!text.empty()) return std::nullopt;
  number.digits.erase(0, number.digits.find_first_not_of('0'));
  for (; number.digits.ends_with('0'); number.digits.pop_back()) ++number.exponent;
  return number;
}

}  // namespace

Result<Amount> parse_amount(std::string_view text) {
  const auto refused = [&](std::string_view expected) {
    return failed(Code::kRejected,
                  fmt::format("expected {}, got '{}'", expected, printable(text, 64)));
  };
  constexpr std::string_view kRange = "a number from -9223372036854775808 to 9223372036854775807";
  constexpr std::int64_t kWholeDigits = 19;
  const std::optional<DecimalDigits> number = split_decimal(text);
  if (!number) return refused("a number such as 3 or 0.03");
  if (number->digits.empty()) return Amount();
  if (number->exponent < -Amount::kPlaces) return refused("at most 18 decimal places");
  const std::int64_t point = std::ssize(number->digits) + number->exponent;
  if (point > kWholeDigits) return refused(kRange);
  const auto read = [&](std::int64_t first, std::int64_t end) {
    std::uint64_t value = 0;
    for (std::int64_t at = first; at < end; ++at) {
      const bool given = at >= 0 && at < std::ssize(number->digits);
      const char digit = given ? number->digits[static_cast<std::size_t>(at)] : '0';
      value = value * 10 + static_cast<std::uint64_t>(digit - '0');
    }
    return value;
  };
  const Amount size = read(0, point) + Amount::of_fraction(read(point, point + Amount::kPlaces));
  const Amount amount = number->negative ? -size : size;
  if (!amount.fits_signed()) return refused(kRange);
  return amount;
}

std::string to_text(Amount amount) {
  if (amount < 0) return '-' + to_text(-amount);
  if (amount.is_whole()) return fmt::to_string(amount.natural());
  std::string text = fmt::format("{}.{:018}", amount.natural(), amount.fraction());
  text.erase(text.find_last_not_of('0') + 1);
  return text;
}

std::ostream& operator<<(std::ostream& out, Amount amount) {
  return out << to_text(amount);
}

}  // namespace waggle
