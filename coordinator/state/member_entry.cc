#include "coordinator/state/member_entry.h"

#include <algorithm>

#include "base/bytes.h"

namespace waggle::coord {
namespace {

// DO NOT CHANGE the bits.
constexpr std::uint8_t kMemberJoined = 1;
constexpr std::uint8_t kMemberConnected = 2;
constexpr std::uint8_t kMemberAuthenticated = 4;
constexpr std::uint8_t kMemberReceives = 8;
constexpr std::uint8_t kMemberAssigned = 16;
constexpr std::uint8_t kMemberPublishes = 32;
// Keeps the arithmetic on stored times from overflowing.
constexpr std::int64_t kStoredTimeMax = std::int64_t{1} << 47;

void write_member_time(ByteWriter& out, std::int64_t time) {
  out.number(static_cast<std::uint64_t>(std::clamp<std::int64_t>(time, 0, kStoredTimeMax)));
}

std::int64_t read_member_time(ByteReader& in) {
  return static_cast<std::int64_t>(in.number(kStoredTimeMax));
}

}  // namespace

std::string encode_member(const MemberEntry& entry, const Now& now) {
  const MemberState& state = entry.state;
  ByteWriter out;
  out.u8((state.joined ? kMemberJoined : 0) | (state.connected ? kMemberConnected : 0) |
         (state.authenticated ? kMemberAuthenticated : 0) | (state.receives ? kMemberReceives : 0) |
         (entry.assigned ? kMemberAssigned : 0) | (state.publishes ? kMemberPublishes : 0));
  write_member_time(out, state.present_wall_minutes);
  write_member_time(out, state.silent_millis);
  if (!entry.assigned) return out.take();
  const auto instant = [&](Instant at) {
    write_member_time(out, at == Instant::never() ? kStoredTimeMax
                                                  : now.wall_millis - (now.monotonic - at).count);
  };
  out.fixed64(entry.assigned->process.value());
  instant(entry.assigned->joined);
  instant(entry.assigned->heard);
  out.number(entry.assigned->shares.size());
  for (const auto& [counter, left] : entry.assigned->shares) {
    out.fixed64(counter.first);
    out.fixed64(counter.second);
    instant(left);
  }
  instant(entry.assigned->began_share);
  return out.take();
}

// A later version may append fields, so bytes that are left over are no error.
Result<MemberEntry> decode_member(std::string_view bytes, const Now& now) {
  ByteReader in("member", bytes);
  const std::uint8_t flags = in.u8();
  MemberEntry entry{{(flags & kMemberJoined) != 0, (flags & kMemberConnected) != 0,
                     (flags & kMemberAuthenticated) != 0, (flags & kMemberReceives) != 0,
                     read_member_time(in), read_member_time(in), (flags & kMemberPublishes) != 0},
                    std::nullopt};
  const auto instant = [&] {
    const std::int64_t wall = read_member_time(in);
    if (wall == kStoredTimeMax) return Instant::never();
    return now.monotonic + Millis{std::min<std::int64_t>(wall - now.wall_millis, 0)};
  };
  if ((flags & kMemberAssigned) != 0) {
    entry.assigned = AssignedName{Incarnation(in.fixed64()), instant(), instant(), {}};
    for (std::size_t left = in.count(2 * sizeof(std::uint64_t)); left > 0; --left) {
      const AssignedName::Counter counter{in.fixed64(), in.fixed64()};
      entry.assigned->shares[counter] = instant();
    }
    if (!in.at_end()) entry.assigned->began_share = instant();
  }
  if (in.failed()) return std::unexpected(in.finish().error());
  return entry;
}

}  // namespace waggle::coord
