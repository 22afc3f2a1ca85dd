#include "tree/place.h"

#include <algorithm>
#include <charconv>
#include <numeric>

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

Position position_between(const Position& low, const Position& high, std::string_view node) {
  Position position = prefix_between(low, high);
  position.push_back(static_cast<std::int64_t>(hash128(node).low >> 32));
  return position;
}

}  // namespace waggle::tree
