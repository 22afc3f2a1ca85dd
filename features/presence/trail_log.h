#pragma once

// The recent disclosed positions of the entities of one space that ask for a trail. A trail
// outlives its entity. All its points have the same owner and privacy settings, because a change of
// either erases it. Times are wall-clock milliseconds.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "features/presence/entity.h"
#include "features/presence/limits.h"
#include "features/presence/timetable.h"

namespace waggle::presence {

class TrailLog {
 public:
  // A period in which the position and the readers who could see it stayed the same.
  struct Point {
    Position position;
    Vector velocity{};
    std::int64_t since = 0;
    std::int64_t until = kNever;  // kNever while it is current
    std::int64_t updated = 0;     // the last update that reported it
    RuleSet rules = 0;
    Vector point{};  // of the position, which is costly to compute in WGS84
  };
  struct Track {
    ProfilePtr profile;               // as of the last point
    Duration length{};                // the shorter of `trail` and `retention`
    std::list<Point> points;          // oldest first; not empty
    std::int64_t dropped_until = -1;  // points up to this time may be missing
    std::int64_t sweep_at = kNever;

    // When the point must no longer be shown.
    [[nodiscard]] std::int64_t expiry_of(const Point& point) const;
  };
  // A trail that was dropped whole before its time.
  struct Dropped {
    std::string entity;
    Duration length;
    std::int64_t until;
  };

  // The number of trails by their number of points that are not current.
  using Census = std::array<std::size_t, limits::kTrailPoints + 1>;

  [[nodiscard]] const std::map<std::string, Track>& tracks() const { return tracks_; }
  // The number of points that are not current.
  [[nodiscard]] std::size_t past_points() const { return past_points_; }
  void add_to(Census& census) const;
  // True if a trail that was dropped whole could still have had points at or after `since`.
  [[nodiscard]] bool lacks_trail(std::int64_t since, std::int64_t now) const {
    return since <= dropped_until_ && now < dropped_expiry_;
  }

  // The entity's state is disclosed from now on. REQUIRES: its profile asks for a trail.
  void record(const Entity& entity, std::int64_t now);
  // Its last position is no longer disclosed.
  void close(const std::string& name, std::int64_t now);
  // The entity is new or has other settings. Erases a trail that does not go with them.
  void on_profile(const std::string& name, const Profile& profile);
  void erase(const std::string& name);
  // The entity may have had points up to that time which this log never got.
  void mark_incomplete(const std::string& name, std::int64_t until);

  [[nodiscard]] std::int64_t next_sweep() const;
  // Frees the points that have expired.
  void sweep(std::int64_t now);
  // Leaves each trail at most this many points that are not current.
  void shorten(std::size_t past_points);
  // Leaves the trails of the selected entities only their current point.
  void drop_past(const std::function<bool(const std::string&)>& selected);
  [[nodiscard]] std::vector<Dropped> take_dropped() { return std::exchange(dropped_, {}); }

 private:
  using Tracks = std::map<std::string, Track>;

  void close(Track& track, std::int64_t now);
  void drop_oldest(Track& track);
  void shorten(Tracks::iterator entry, std::size_t past_points);
  // Schedules the track's next sweep, or erases it if it has no points left.
  void reschedule(Tracks::iterator track);

  Tracks tracks_;
  std::set<std::pair<std::int64_t, std::string>> sweeps_;
  std::size_t past_points_ = 0;
  std::vector<Dropped> dropped_;
  // The latest end and the latest expiry of the trails that were dropped whole.
  std::int64_t dropped_until_ = -1;
  std::int64_t dropped_expiry_ = -1;
};

// The greatest length to which the trails must be shortened to have at most `points` in all.
[[nodiscard]] std::size_t length_that_fits(const TrailLog::Census& census, std::size_t points);

}  // namespace waggle::presence
