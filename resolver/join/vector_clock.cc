#include "resolver/join/vector_clock.h"

#include <algorithm>

namespace waggle {
namespace {

bool covers(const VectorClock& later, const VectorClock& earlier) {
  return std::ranges::all_of(earlier, [&](const auto& entry) {
    const auto found = later.find(entry.first);
    return entry.second <= (found == later.end() ? 0 : found->second);
  });
}

bool happened_before(const VectorClock& a, const VectorClock& b) {
  return !a.empty() && covers(b, a) && !covers(a, b);
}

}  // namespace

void advance_clock(VectorClock& clock, const VectorClock& other) {
  for (const auto& [name, count] : other) clock[name] = std::max(clock[name], count);
}

std::optional<std::size_t> causally_latest(const std::vector<ClockedValue>& values) {
  // Equal values do not conflict, so together they have seen what each of them has.
  std::map<Hash128, VectorClock> clocks;
  for (const ClockedValue& value : values) advance_clock(clocks[value.content], *value.clock);
  if (clocks.empty()) return std::nullopt;
  auto latest = clocks.begin();
  for (auto other = clocks.begin(); other != clocks.end(); ++other)
    if (happened_before(latest->second, other->second)) latest = other;
  for (const auto& [content, clock] : clocks)
    if (content != latest->first && !happened_before(clock, latest->second)) return std::nullopt;
  return std::ranges::find(values, latest->first, &ClockedValue::content) - values.begin();
}

}  // namespace waggle
