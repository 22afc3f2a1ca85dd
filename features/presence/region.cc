#include "features/presence/region.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "features/presence/checks.h"
#include "features/presence/geometry.h"

namespace waggle::presence {
namespace {

constexpr std::string_view kWgs84Prefix = "wgs84-";

bool consume(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

std::string coordinates_text(const Position& position) {
  return fmt::format(
      "{}", fmt::join(std::span(position.coordinates).first(dimensions(position.system)), ","));
}

std::string name_start(const std::string& space, std::string_view shape, const Position& first) {
  return fmt::format("{}{}/{}{}:{}", kRegionNames, space,
                     first.system == System::kWgs84 ? kWgs84Prefix : "", shape,
                     coordinates_text(first));
}

bool has_extent(const Selector& region) {
  if (!region.box) return *region.radius > 0;
  for (std::size_t axis = 0; axis < dimensions(region.box->low.system); ++axis)
    if (region.box->low.coordinates[axis] == region.box->high.coordinates[axis]) return false;
  return true;
}

System system_of(const Selector& region) {
  return region.box ? region.box->low.system : region.at.system;
}

bool circle_overlaps(const Selector& circle, const Selector& other) {
  const double radius = *circle.radius;
  if (!other.box) return distance(circle.at, other.at) < radius + *other.radius;
  const Box& box = *other.box;
  // The first test is much cheaper in WGS84.
  return distance(circle.at, center_of(box)) <= radius + reach_of(box) + kSearchMargin &&
         distance_to_box(box, circle.at) < radius;
}

}  // namespace

std::string region_name(const std::string& space, const Position& center, double radius) {
  return fmt::format("{},{}", name_start(space, "circle", center), radius);
}

std::string region_name(const std::string& space, const Box& box) {
  return fmt::format("{},{}", name_start(space, "box", box.low), coordinates_text(box.high));
}

std::string_view region_space_prefix(std::string_view name) {
  return name.substr(0, name.rfind('/') + 1);
}

Result<std::vector<double>> parse_numbers(std::string_view text) {
  std::vector<double> numbers;
  do {
    std::string_view word = text.substr(0, text.find(','));
    text.remove_prefix(word.size());
    word.remove_prefix(std::min(word.find_first_not_of(" +"), word.size()));
    word = word.substr(0, word.find_last_not_of(' ') + 1);
    const char* const end = word.data() + word.size();
    const auto parsed = std::from_chars(word.data(), end, numbers.emplace_back());
    if (parsed.ec != std::errc() || parsed.ptr != end || !std::isfinite(numbers.back()))
      return failed(Code::kRejected,
                    fmt::format("'{}' is not a finite number", printable(word, 32)));
  } while (consume(text, ","));
  return numbers;
}

Result<Position> position_from(std::span<const double> numbers, System pairs) {
  if (numbers.size() == 2) return Position{pairs, {numbers[0], numbers[1], 0}};
  if (numbers.size() == 3 && pairs != System::kWgs84)
    return Position::xyz(numbers[0], numbers[1], numbers[2]);
  return failed(Code::kRejected,
                fmt::format("a position has {} coordinates, got {}",
                            pairs == System::kWgs84 ? "2" : "2 or 3", numbers.size()));
}

Result<Box> box_from(std::span<const double> numbers, System pairs) {
  const Result<Position> low = position_from(numbers.first(numbers.size() / 2), pairs);
  if (!low || numbers.size() % 2 != 0)
    return failed(
        Code::kRejected,
        fmt::format("a box has 4 coordinates, or 6 in a 3D space, got {}", numbers.size()));
  return Box{*low, *position_from(numbers.last(numbers.size() / 2), pairs)};
}

Result<Selector> parse_region(std::string_view name, System pairs) {
  std::string_view space = region_space_prefix(name);
  std::string_view shape = name.substr(space.size());
  if (consume(shape, kWgs84Prefix)) pairs = System::kWgs84;
  const bool circle = consume(shape, "circle:");
  if (!consume(space, kRegionNames) || space.empty() || !(circle || consume(shape, "box:")))
    return failed(Code::kRejected,
                  fmt::format("'{}' is not a region; expected ~region/SPACE/circle:X,Y,RADIUS or "
                              "~region/SPACE/box:X,Y,X,Y",
                              printable(name, 128)));
  const Result<std::vector<double>> numbers = parse_numbers(shape);
  if (!numbers) return std::unexpected(numbers.error());

  Selector region{std::string(space.substr(0, space.size() - 1))};
  if (circle) {
    const Result<Position> center =
        position_from(std::span(*numbers).first(numbers->size() - 1), pairs);
    if (!center) return std::unexpected(center.error());
    region.at = *center;
    region.radius = numbers->back();
  } else {
    const Result<Box> box = box_from(*numbers, pairs);
    if (!box) return std::unexpected(box.error());
    region.box = *box;
  }
  if (const Status valid = check_selector(region); !valid) return std::unexpected(valid.error());
  if (!has_extent(region))
    return failed(Code::kRejected, "a region's radius or sides must be greater than 0");
  return region;
}

bool regions_overlap(std::string_view a, std::string_view b) {
  if (region_space_prefix(a) != region_space_prefix(b)) return false;
  // A fixed order makes the result symmetric despite rounding.
  const Result<Selector> first = parse_region(std::min(a, b));
  const Result<Selector> second = parse_region(std::max(a, b));
  if (a == b || !first || !second || system_of(*first) != system_of(*second)) return true;
  if (!first->box) return circle_overlaps(*first, *second);
  return second->box ? overlap(*first->box, *second->box) : circle_overlaps(*second, *first);
}

}  // namespace waggle::presence
