#include "features/tasks/rate.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <ranges>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "features/tasks/limits.h"

namespace waggle {
namespace {

struct RateUnit {
  std::int64_t millis;
  std::array<std::string_view, 4> names;
};
constexpr std::array<RateUnit, 5> kRateUnits = {{{86'400'000, {"d", "day", "days"}},
                                                 {3'600'000, {"h", "hr", "hour", "hours"}},
                                                 {60'000, {"m", "min", "minute", "minutes"}},
                                                 {1'000, {"s", "sec", "second", "seconds"}},
                                                 {1, {"ms"}}}};
constexpr std::int64_t kSlicesPerWindow = 100;
// After a restart, this much of the time since the last start does not count: its grant may reach
// the worker only now, and the clock of the node that takes over may be ahead.
constexpr std::int64_t kRestartMarginMillis = 10'000;

// Returns 0 if the text is invalid.
std::int64_t parse_rate_window(std::string_view text) {
  const std::size_t digits = text.find_first_not_of("0123456789");
  if (digits == std::string_view::npos) return 0;
  const std::int64_t count =
      digits == 0 ? 1 : parse_number<std::uint32_t>(text.substr(0, digits)).value_or(0);
  for (const RateUnit& unit : kRateUnits)
    if (std::ranges::count(unit.names, text.substr(digits)) > 0) return count * unit.millis;
  return 0;
}

}  // namespace

Result<Rate> parse_rate(std::string_view text) {
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    const Rate rate{parse_number<std::uint32_t>(text.substr(0, slash)).value_or(0),
                    parse_rate_window(text.substr(slash + 1))};
    if (rate.starts > 0 && rate.window_millis > 0 &&
        rate.window_millis <= limits::kRateWindowMillis)
      return rate;
  }
  return failed(Code::kRejected,
                fmt::format("task: \"rate\": expected starts per time of at most 31 days, such as "
                            "10/s, 60/m or 500/15m, got '{}'",
                            printable(text, 64)));
}

std::string to_text(Rate rate) {
  const RateUnit& unit = *std::ranges::find_if(
      kRateUnits, [&](const RateUnit& one) { return rate.window_millis % one.millis == 0; });
  const std::int64_t count = rate.window_millis / unit.millis;
  return fmt::format("{}/{}{}", rate.starts, count == 1 ? "" : std::to_string(count),
                     unit.names.front());
}

void RecentStarts::add(Instant now, Millis window) {
  // Slices are powers of two, so that each lies within one of the next size.
  for (std::size_t i = 1; i < counts_.size() && counts_[i].first + window <= now; ++i) {
    auto& [at, count] = counts_[i];
    const int bits = std::bit_width(static_cast<std::uint64_t>((now - at).count / 8));
    if (counts_[i - 1].first.millis >> bits == at.millis >> bits)
      count = std::min<std::uint64_t>(count + std::exchange(counts_[i - 1].second, 0), UINT32_MAX);
  }
  std::erase_if(counts_, [&](const auto& one) {
    return one.second == 0 || (now - one.first).count >= limits::kRateWindowMillis;
  });
  const std::int64_t slice = (window.count + kSlicesPerWindow - 1) / kSlicesPerWindow;
  if (counts_.empty() || counts_.back().first.millis / slice != now.millis / slice)
    counts_.emplace_back();
  counts_.back() = {now, counts_.back().second + 1};
}

Instant RecentStarts::room_at(Rate rate) const {
  std::uint64_t total = 0;
  for (const auto& [at, count] : counts_ | std::views::reverse) {
    if (at + Millis{rate.window_millis} <= last()) break;
    total += count;
    if (total >= rate.starts) return at + Millis{rate.window_millis};
  }
  return Instant{0};
}

std::string RecentStarts::encode(Instant now, std::int64_t wall_millis) const {
  ByteWriter out;
  out.signed_number(wall_millis - (now - last()).count);
  for (const auto& [at, count] : counts_) {
    out.number(static_cast<std::uint64_t>((last() - at).count));
    out.number(count);
  }
  return out.take();
}

Result<RecentStarts> RecentStarts::decode(std::string_view bytes, Instant now,
                                          std::int64_t wall_millis) {
  ByteReader in("recent starts", bytes);
  const std::int64_t until = wall_millis - kRestartMarginMillis;
  const std::int64_t age =
      until - std::clamp(in.signed_number(), until - limits::kRateWindowMillis, until);
  RecentStarts starts;
  do {
    const auto before_last = static_cast<std::int64_t>(in.number(limits::kRateWindowMillis));
    starts.counts_.emplace_back(now + Millis{-age - before_last}, in.number(UINT32_MAX));
  } while (!in.at_end() && !in.failed());
  return in.finish(std::move(starts));
}

const RecentStarts* starts_for(const StartWindows& windows, const std::string& group,
                               std::int64_t window_millis) {
  const auto own = windows.find({group, window_millis});
  const RecentStarts* latest = own != windows.end() ? &own->second : nullptr;
  for (auto at = windows.lower_bound({group, 0}); at != windows.end() && at->first.first == group;
       ++at)
    if (latest == nullptr || at->second.last() > latest->last()) latest = &at->second;
  return latest;
}

}  // namespace waggle
