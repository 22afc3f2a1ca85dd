#include "features/realtime/interpolation.h"

#include <charconv>
#include <cmath>

#include <fmt/format.h>

#include "base/json/json_document.h"

namespace waggle::realtime {
namespace {

// NaN if the number is out of range.
double to_double(const Json::Number& number) {
  double value = NAN;
  std::from_chars(number.text.data(), number.text.data() + number.text.size(), value);
  return value;
}

void blend_numbers(Json& from, const Json& to, double fraction) {
  if (from.number() && to.number() && from != to) {
    const double value = std::lerp(to_double(*from.number()), to_double(*to.number()), fraction);
    if (std::isfinite(value)) from.content = Json::Number{fmt::format("{}", value)};
  } else if (from.array() && to.array() && from.array()->size() == to.array()->size()) {
    for (std::size_t i = 0; i < to.array()->size(); ++i)
      blend_numbers((*from.array())[i], (*to.array())[i], fraction);
  } else if (from.object() && to.object()) {
    for (auto& [name, member] : *from.object())
      if (const auto other = to.object()->find(name); other != to.object()->end())
        blend_numbers(member, other->second, fraction);
  }
}

}  // namespace

std::string interpolate(const Simulation& simulation, const std::string& from,
                        const std::string& to, double fraction) {
  if (from == to) return from;
  if (simulation.interpolate) {
    try {
      return simulation.interpolate(from, to, fraction);
    } catch (...) {
      return from;
    }
  }
  Result<Json> blended = parse_json_document(from);
  const Result<Json> target = parse_json_document(to);
  if (!blended || !target) return from;
  blend_numbers(*blended, *target, fraction);
  return to_json(*blended);
}

}  // namespace waggle::realtime
