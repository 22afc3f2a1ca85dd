#pragma once

#include <array>
#include <bit>
#include <compare>
#include <concepts>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>

#include "base/status.h"

// The number in a counter: an exact decimal with 18 places. It has room for the sum of several
// 64-bit integers, so callers add first and check the range afterwards.
namespace waggle {

class Amount {
 public:
  static constexpr int kPlaces = 18;
  static constexpr std::uint64_t kScale = 1'000'000'000'000'000'000;

  constexpr Amount() = default;
  // Implicit, because every integer is an amount.
  template <std::integral Integer>
  constexpr Amount(Integer whole) : words_(std::bit_cast<Words>(Units{whole} * Units{kScale})) {}
  // The amount `parts / kScale`.
  [[nodiscard]] static constexpr Amount of_fraction(std::uint64_t parts) {
    return of_units(Units{parts});
  }

  // What the amount exceeds its floor by, from 0 to kScale - 1.
  [[nodiscard]] constexpr std::uint64_t fraction() const {
    const Units rest = units() % Units{kScale};
    return static_cast<std::uint64_t>(rest < 0 ? rest + Units{kScale} : rest);
  }
  [[nodiscard]] constexpr bool is_whole() const { return fraction() == 0; }
  // The floor, modulo 2^64.
  [[nodiscard]] constexpr std::uint64_t natural() const {
    return static_cast<std::uint64_t>((units() - Units{fraction()}) / Units{kScale});
  }
  [[nodiscard]] constexpr std::int64_t whole() const {
    return static_cast<std::int64_t>(natural());
  }
  [[nodiscard]] constexpr bool fits_signed() const {
    return units() >= Amount(INT64_MIN).units() && units() <= Amount(INT64_MAX).units();
  }

  friend constexpr Amount operator+(Amount a, Amount b) { return of_units(a.units() + b.units()); }
  friend constexpr Amount operator-(Amount a, Amount b) { return of_units(a.units() - b.units()); }
  constexpr Amount operator-() const { return of_units(-units()); }
  constexpr Amount& operator+=(Amount other) { return *this = *this + other; }
  constexpr Amount& operator-=(Amount other) { return *this = *this - other; }
  friend constexpr bool operator==(Amount a, Amount b) { return a.units() == b.units(); }
  friend constexpr std::strong_ordering operator<=>(Amount a, Amount b) {
    return a.units() <=> b.units();
  }

 private:
  __extension__ using Units = __int128;
  using Words = std::array<std::uint64_t, 2>;  // keeps the alignment of values at 8 bytes

  [[nodiscard]] constexpr Units units() const { return std::bit_cast<Units>(words_); }
  [[nodiscard]] static constexpr Amount of_units(Units units) {
    Amount amount;
    amount.words_ = std::bit_cast<Words>(units);
    return amount;
  }

  Words words_{};
};

// Reads "3", "-0.03", ".5" or "1.5e-7". Fails with kRejected rather than round, and if the amount
// is outside the range of a signed 64-bit integer.
[[nodiscard]] Result<Amount> parse_amount(std::string_view text);

// The shortest form without an exponent. REQUIRES: the magnitude is below 2^64.
[[nodiscard]] std::string to_text(Amount amount);
std::ostream& operator<<(std::ostream& out, Amount amount);

}  // namespace waggle
