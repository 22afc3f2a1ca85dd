#include "features/tree/place.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <numeric>
#include <utility>

#include "base/hash.h"

namespace waggle::tree {
namespace {

constexpr std::int64_t kPositionStep = std::int64_t{1} << 16;
constexpr std::int64_t kPositionLimit = std::int64_t{1} << 60;

// Any extension of the result also lies between the bounds.
Position prefix_between(const Position& low, const Position& high) {
  if (high.empty()) {
    // Only a position written by hand can be this close to the limit.
    const auto digit = std::ranges::find_if(
        low, [](std::int64_t value) { return value < kPositionLimit - kPositionStep; });
    Position prefix(low.begin(), digit);
    prefix.push_back(digit == low.end() ? 0 : *digit + kPositionStep);
    return prefix;
  }
  if (low >= high) return low;
  const auto [lower, upper] = std::ranges::mismatch(low, high);
  Position prefix(low.begin(), lower);
  if (lower == low.end()) {
    prefix.push_back(*upper - kPositionStep);
  } else if (*upper - *lower > 1) {
    prefix.push_back(std::midpoint(*lower, *upper));
  } else {
    prefix.push_back(*lower);
    prefix.push_back(lower + 1 == low.end() ? 0 : lower[1] + kPositionStep);
  }
  return prefix;
}

// Steps away from `end` if it is the last of the author's run on the side that faces `beyond`.
std::optional<Position> continue_run(const Position& end, const Position& beyond, std::int64_t tag,
                                     std::int64_t step) {
  if (end.size() < 3 || end[end.size() - 2] != tag || std::abs(end.back() + step) > kPositionLimit)
    return std::nullopt;
  if (beyond.size() >= end.size() && std::equal(end.begin(), end.end() - 1, beyond.begin()))
    return std::nullopt;
  Position next = end;
  next.back() += step;
  return next;
}

}  // namespace

std::string encode_place(const Place& place) {
  std::string text = place.parent + '@';
  for (const std::int64_t digit : place.position) text.append(std::to_string(digit)).push_back('.');
  if (!place.position.empty()) text.pop_back();
  return text;
}

std::optional<Place> decode_place(std::string_view text) {
  const std::size_t at = text.rfind('@');
  if (at == std::string_view::npos) return std::nullopt;
  Place place{std::string(text.substr(0, at)), {}};
  const char* const end = text.data() + text.size();
  for (const char* next = text.data() + at + 1; next != end;) {
    if (!place.position.empty()) {
      if (*next != '.') return std::nullopt;
      ++next;
    }
    std::int64_t digit = 0;
    const auto [stop, error] = std::from_chars(next, end, digit);
    if (error != std::errc() || digit < -kPositionLimit || digit > kPositionLimit)
      return std::nullopt;
    place.position.push_back(digit);
    next = stop;
  }
  return place;
}

Position position_between(const Position& low, const Position& high, std::string_view author) {
  const auto tag = static_cast<std::int64_t>(hash128(author).low >> 32);
  if (auto next = continue_run(low, high, tag, kPositionStep)) return *std::move(next);
  if (auto next = continue_run(high, low, tag, -kPositionStep)) return *std::move(next);
  Position position = prefix_between(low, high);
  position.insert(position.end(), {tag, 0});
  return position;
}

}  // namespace waggle::tree
