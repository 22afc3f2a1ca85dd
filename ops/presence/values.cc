#include "ops/presence/values.h"

#include <charconv>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "features/presence/region.h"
#include "ops/input/op_fields.h"
#include "ops/input/timestamp.h"

namespace waggle::cli {
namespace {

// NaN, which no check accepts, if a double cannot hold the number.
double to_double(const Json& number) {
  const std::string text = number.dump();
  double value = std::numeric_limits<double>::quiet_NaN();
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

}  // namespace

Result<Arguments> nested_arguments(const Operation& schema, const Json& object) {
  if (const std::string* text = object.text())
    if (const Result<Json> parsed = parse_json(*text); !parsed)
      return wrong(fmt::format("{}: expected a JSON object: {}", schema.name, parsed.error().text));
  Result<Request> checked = make_request(schema, object);
  if (!checked) return std::unexpected(checked.error());
  return std::move(checked->arguments);
}

std::int64_t period_bound_from(const Arguments& arguments, std::string_view name) {
  const Json* given = arguments.find(name);
  if (given == nullptr || given->text() == nullptr) return arguments.integer(name);
  const std::int64_t millis = parse_timestamp(*given->text()).value() / 1'000;
  // No update is as old as 1970, but such a time must not pass for seconds or for an open bound.
  return millis >= 10'000'000'000 ? millis : 1;
}

std::optional<double> number_from(const Arguments& arguments, std::string_view name) {
  const Json* value = arguments.find(name);
  return value != nullptr ? std::optional(to_double(*value)) : std::nullopt;
}

std::vector<double> numbers_from(const Arguments& arguments, std::string_view name) {
  std::vector<double> numbers;
  if (const Json* list = arguments.find(name))
    for (const Json& item : *list->array()) numbers.push_back(to_double(item));
  return numbers;
}

presence::Duration duration_from(const Arguments& arguments, std::string_view name) {
  return presence::Duration(arguments.millis(name));
}

presence::Attributes attributes_from(const Arguments& arguments) {
  presence::Attributes attributes;
  if (!arguments.has("attributes")) return attributes;
  for (const auto& [name, value] : arguments.find("attributes")->members()) {
    if (value.text() != nullptr) {
      attributes[name] = *value.text();
    } else if (value.boolean() != nullptr) {
      attributes[name] = *value.boolean();
    } else {
      attributes[name] = to_double(value);
    }
  }
  return attributes;
}

presence::System pair_system(const Arguments& arguments) {
  return arguments.flag("wgs84") || arguments.flag("geojson") ? presence::System::kWgs84
                                                              : presence::System::kPair;
}

Result<presence::Position> location_from(const Arguments& arguments) {
  const bool geographic = arguments.has("lat") || arguments.has("lon");
  if (int{geographic} + int{arguments.has("position")} + int{arguments.has("at")} > 1)
    return wrong(R"(mixed coordinates: give only one of "position", "at", or "lat" and "lon")");
  if (arguments.has("position"))
    return presence::position_from(numbers_from(arguments, "position"),
                                   presence::System::kCartesian2);
  if (arguments.has("at"))
    return presence::position_from(numbers_from(arguments, "at"), pair_system(arguments));
  if (!geographic) return presence::Position{};
  if (arguments.has("lat") != arguments.has("lon"))
    return wrong(R"("lat" and "lon" must be given together)");
  return presence::Position::lat_lon(*number_from(arguments, "lat"),
                                     *number_from(arguments, "lon"));
}

}  // namespace waggle::cli
