#pragma once

// The rate limits of groups, and the recent starts that count against them.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"

namespace waggle {

struct Rate {
  std::uint32_t starts = 0;  // 0: no limit
  std::int64_t window_millis = 0;
  friend bool operator==(const Rate&, const Rate&) = default;
};
// Accepts "10/s", "60/minute" and "500/15m". Errors: kRejected.
[[nodiscard]] Result<Rate> parse_rate(std::string_view text);
[[nodiscard]] std::string to_text(Rate rate);

// A sliding window. Starts within the same hundredth of it share the time of the last one, which
// bounds the memory and can only delay the next start. Earlier starts are kept for a rate with a
// longer window, in slices of up to a quarter of their age.
class RecentStarts {
 public:
  void add(Instant now, Millis window);
  // The time from which the window holds fewer than `rate.starts`.
  [[nodiscard]] Instant room_at(Rate rate) const;

  // These two require that add() was called. The stored form has wall-clock times.
  [[nodiscard]] Instant last() const { return counts_.back().first; }
  [[nodiscard]] std::string encode(Instant now, std::int64_t wall_millis) const;
  [[nodiscard]] static Result<RecentStarts> decode(std::string_view bytes, Instant now,
                                                   std::int64_t wall_millis);

 private:
  std::vector<std::pair<Instant, std::uint64_t>> counts_;  // oldest first
};
// By group, and by the length of the window in milliseconds.
using StartWindows = std::map<std::pair<std::string, std::int64_t>, RecentStarts>;
// The starts that count for a window of the group, or null. They are those of another window if
// this one is new, or has missed starts while another rate applied.
[[nodiscard]] const RecentStarts* starts_for(const StartWindows& windows, const std::string& group,
                                             std::int64_t window_millis);

}  // namespace waggle
