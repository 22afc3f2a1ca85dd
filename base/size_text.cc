#include "base/size_text.h"

#include <array>
#include <cmath>
#include <string_view>

#include <fmt/format.h>

namespace waggle {

std::string size_text(std::uint64_t bytes) {
  static constexpr std::array<std::string_view, 5> kUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= 1023.95 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  return fmt::format("{} {}", std::round(value * 10) / 10, kUnits.at(unit));
}

}  // namespace waggle
