#include "coordinator/state/member_entry.h"

#include <algorithm>
#include <vector>

namespace waggle::coord {
namespace {

// Keeps the arithmetic on stored times from overflowing.
constexpr std::int64_t kStoredTimeMax = std::int64_t{1} << 47;

void time_field(Fields& fields, std::int64_t& time) {
  std::int64_t stored = std::clamp<std::int64_t>(time, 0, kStoredTimeMax);
  fields.number(fields.reads() ? time : stored, kStoredTimeMax);
}

void instant_field(Fields& fields, Instant& at, const Now& now) {
  std::int64_t wall =
      at == Instant::never() ? kStoredTimeMax : now.wall_millis - (now.monotonic - at).count;
  time_field(fields, wall);
  if (!fields.reads()) return;
  at = wall == kStoredTimeMax
           ? Instant::never()
           : now.monotonic + Millis{std::min<std::int64_t>(wall - now.wall_millis, 0)};
}

}  // namespace

void layout(Fields& fields, MemberEntry& entry, const Now& now) {
  MemberState& state = entry.state;
  bool assigned = entry.assigned.has_value();
  // DO NOT CHANGE the order.
  fields.flags({&state.joined, &state.connected, &state.authenticated, &state.receives, &assigned,
                &state.publishes});
  time_field(fields, state.present_wall_minutes);
  time_field(fields, state.silent_millis);
  if (!assigned) return;
  AssignedName& name = entry.assigned ? *entry.assigned : entry.assigned.emplace();
  fields.fixed(name.process);
  instant_field(fields, name.joined, now);
  instant_field(fields, name.heard, now);
  std::vector<std::pair<AssignedName::Counter, Instant>> shares(name.shares.begin(),
                                                                name.shares.end());
  fields.list(shares, SIZE_MAX, [&](auto& share) {
    fields.fixed(share.first.first);
    fields.fixed(share.first.second);
    instant_field(fields, share.second, now);
  });
  if (fields.reads()) name.shares.insert(shares.begin(), shares.end());
  if (fields.has_more()) instant_field(fields, name.began_share, now);
}

}  // namespace waggle::coord
