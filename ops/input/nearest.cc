#include "ops/input/nearest.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"

namespace waggle::cli {
namespace {

// What other programs call it.
constexpr std::pair<std::string_view, std::string_view> kOtherWords[] = {
    {"set", "put"},    {"write", "put"},      {"read", "get"},     {"delete", "rm"},
    {"del", "rm"},     {"del", "delete"},     {"rm", "delete"},    {"list", "ls"},
    {"ls", "list"},    {"prefix", "glob"},    {"pattern", "glob"}, {"by", "amount"},
    {"name", "title"}, {"subscribe", "tail"}, {"watch", "tail"},   {"lock", "claim"}};

}  // namespace

std::string nearest(std::string_view name, const std::vector<std::string>& known) {
  if (name.empty() || name.size() > 64) return {};
  for (const auto& [word, ours] : kOtherWords)
    if (word == name && std::ranges::find(known, ours) != known.end()) return std::string(ours);
  std::string best;
  // A third of the letters may be wrong, at most three, and at least one.
  std::size_t bound = std::min<std::size_t>(std::max<std::size_t>(name.size() / 3, 1), 3) + 1;
  for (const std::string& one : known) {
    const std::size_t distance = edit_distance(name, one);
    if (distance >= bound) continue;
    best = one;
    bound = distance;
  }
  if (!best.empty()) return best;
  // Or the one name that was not written to its end.
  if (name.size() < 3) return {};
  for (const std::string& one : known) {
    if (!one.starts_with(name)) continue;
    if (!best.empty()) return {};
    best = one;
  }
  return best;
}

std::string did_you_mean(std::string_view name, const std::vector<std::string>& known) {
  const std::string near = nearest(name, known);
  return near.empty() ? std::string() : fmt::format(", did you mean '{}'?", near);
}

}  // namespace waggle::cli
