#include "features/presence/trail_log.h"

#include <algorithm>
#include <numeric>

#include "features/presence/limits.h"
#include "protocol/sessions/actor.h"

namespace waggle::presence {
namespace {

// Sweeps are rounded up to this, so that a busy space does not wake the coordinator for each point.
constexpr std::int64_t kSweepStepMillis = 1'000;

Duration retention_of(const Profile& profile) {
  return profile.settings->privacy ? profile.settings->privacy->retention : Duration();
}

Duration trail_length(const Profile& profile) {
  const Duration retention = retention_of(profile);
  return retention == Duration() ? profile.trail() : std::min(profile.trail(), retention);
}

bool is_current(const TrailLog::Point& point) {
  return point.until == kNever;
}

std::size_t past_points_of(const TrailLog::Track& track) {
  return track.points.size() - (is_current(track.points.back()) ? 1 : 0);
}

}  // namespace

std::int64_t TrailLog::Track::expiry_of(const Point& point) const {
  if (is_current(point)) return kNever;
  const Duration retention = retention_of(*profile);
  const std::int64_t aged = point.until + length.count();
  return retention == Duration() ? aged : std::min(aged, point.updated + retention.count());
}

void TrailLog::record(const Entity& entity, std::int64_t now) {
  const auto entry = tracks_.try_emplace(*entity.name).first;
  Track& track = entry->second;
  track.profile = entity.profile;
  track.length = trail_length(*entity.profile);
  if (!track.points.empty()) {
    Point& last = track.points.back();
    if (is_current(last) && last.position == entity.position && last.velocity == entity.velocity &&
        last.rules == entity.rules()) {
      last.updated = entity.updated;
      return;
    }
    close(track, now);
    // The wall clock may have stepped back.
    now = std::max(now, last.until);
  }
  track.points.push_back({entity.position, entity.velocity, now, kNever, entity.updated,
                          entity.rules(), entity.point()});
  if (track.points.size() > limits::kTrailPoints) {
    track.dropped_until = track.points.front().until;
    drop_oldest(track);
  }
  reschedule(entry);
}

void TrailLog::close(const std::string& name, std::int64_t now) {
  const auto entry = tracks_.find(name);
  if (entry == tracks_.end()) return;
  close(entry->second, now);
  reschedule(entry);
}

void TrailLog::close(Track& track, std::int64_t now) {
  Point& last = track.points.back();
  if (!is_current(last)) return;
  last.until = std::max(now, last.since);
  ++past_points_;
}

void TrailLog::on_profile(const std::string& name, const Profile& profile) {
  const auto entry = tracks_.find(name);
  if (entry == tracks_.end()) return;
  const Profile& earlier = *entry->second.profile;
  const bool new_owner = !same_owner(earlier.owner.agent, profile.owner.agent);
  // The owner did not ask to erase this trail, so queries about the past report the gap.
  if ((new_owner || !profile.settings->trail) && !is_current(entry->second.points.back()))
    return shorten(entry, 0);
  if (profile.trail() == Duration() || new_owner ||
      earlier.settings->privacy != profile.settings->privacy)
    return erase(name);
  entry->second.length = trail_length(profile);
  reschedule(entry);
}

void TrailLog::erase(const std::string& name) {
  const auto entry = tracks_.find(name);
  if (entry == tracks_.end()) return;
  while (!entry->second.points.empty()) drop_oldest(entry->second);
  reschedule(entry);
}

void TrailLog::mark_incomplete(const std::string& name, std::int64_t until) {
  if (const auto entry = tracks_.find(name); entry != tracks_.end())
    entry->second.dropped_until = std::max(entry->second.dropped_until, until);
}

void TrailLog::drop_oldest(Track& track) {
  if (!is_current(track.points.front())) --past_points_;
  track.points.pop_front();
}

void TrailLog::reschedule(Tracks::iterator track) {
  auto& [name, state] = *track;
  std::int64_t next = state.points.empty() ? kNever : state.expiry_of(state.points.front());
  if (next != kNever) next = (next + kSweepStepMillis - 1) / kSweepStepMillis * kSweepStepMillis;
  if (next != state.sweep_at) {
    sweeps_.erase({std::exchange(state.sweep_at, next), name});
    if (next != kNever) sweeps_.emplace(next, name);
  }
  if (state.points.empty()) tracks_.erase(track);
}

std::int64_t TrailLog::next_sweep() const {
  return sweeps_.empty() ? kNever : sweeps_.begin()->first;
}

void TrailLog::sweep(std::int64_t now) {
  while (next_sweep() <= now) {
    const auto entry = tracks_.find(sweeps_.begin()->second);
    Track& track = entry->second;
    while (!track.points.empty() && track.expiry_of(track.points.front()) <= now)
      drop_oldest(track);
    reschedule(entry);
  }
}

void TrailLog::shorten(Tracks::iterator entry, std::size_t past_points) {
  Track& track = entry->second;
  const std::size_t present = past_points_of(track);
  if (present <= past_points) return;
  if (present - past_points == track.points.size()) {
    dropped_.push_back({entry->first, track.length, track.points.back().until});
    dropped_until_ = std::max(dropped_until_, track.points.back().until);
    dropped_expiry_ = std::max(dropped_expiry_, track.expiry_of(track.points.back()));
  }
  for (std::size_t excess = present - past_points; excess > 0; --excess) {
    track.dropped_until = track.points.front().until;
    drop_oldest(track);
  }
  reschedule(entry);
}

void TrailLog::shorten(std::size_t past_points) {
  for (auto next = tracks_.begin(); next != tracks_.end();) shorten(next++, past_points);
}

void TrailLog::drop_past(const std::function<bool(const std::string&)>& selected) {
  for (auto next = tracks_.begin(); next != tracks_.end();)
    if (const auto entry = next++; selected(entry->first)) shorten(entry, 0);
}

void TrailLog::add_to(Census& census) const {
  for (const auto& [name, track] : tracks_) ++census.at(past_points_of(track));
}

std::size_t length_that_fits(const TrailLog::Census& census, std::size_t points) {
  std::size_t longer = std::accumulate(census.begin() + 1, census.end(), std::size_t{0});
  std::size_t length = 0;
  // One more point per trail costs as many as there are longer trails.
  while (longer > 0 && longer <= points) {
    points -= longer;
    longer -= census.at(++length);
  }
  return length;
}

}  // namespace waggle::presence
