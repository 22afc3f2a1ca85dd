#pragma once

// The recent disclosed positions of the entities of one space that ask for a trail. A trail
// outlives its entity. All its points have the same owner and privacy settings, because a change of
// either erases it. Times are wall-clock milliseconds.

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "presence/entity.h"
#include "presence/timetable.h"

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
  };
  struct Track {
    ProfilePtr profile;               // as of the last point
    Duration length{};                // the shorter of `trail` and `retention`
    std::list<Point> points;          // oldest first; not empty
    std::int64_t dropped_until = -1;  // the end of the last point that a limit removed
    std::int64_t sweep_at = kNever;

    // When the point must no longer be shown.
    [[nodiscard]] std::int64_t expiry_of(const Point& point) const;
  };

  [[nodiscard]] const std::map<std::string, Track>& tracks() const { return tracks_; }
  // The number of points that are not current.
  [[nodiscard]] std::size_t past_points() const { return past_points_; }

  // The entity's state is disclosed from now on. REQUIRES: its profile asks for a trail.
  void record(const Entity& entity, std::int64_t now);
  // Its last position is no longer disclosed.
  void close(const std::string& name, std::int64_t now);
  // The entity is new or has other settings. Erases a trail that does not go with them.
  void on_profile(const std::string& name, const Profile& profile);
  void erase(const std::string& name);

  [[nodiscard]] std::int64_t next_sweep() const;
  // Frees the points that have expired.
  void sweep(std::int64_t now);
  // Leaves each trail at most this many points that are not current.
  void shorten(std::size_t past_points);

 private:
  using Tracks = std::map<std::string, Track>;

  void close(Track& track, std::int64_t now);
  void drop_oldest(Track& track);
  // Schedules the track's next sweep, or erases it if it has no points left.
  void reschedule(Tracks::iterator track);

  Tracks tracks_;
  std::set<std::pair<std::int64_t, std::string>> sweeps_;
  std::size_t past_points_ = 0;
};

}  // namespace waggle::presence
