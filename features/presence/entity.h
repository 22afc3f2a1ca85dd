#pragma once

// What a space knows about one entity. Only Space changes it.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "features/presence/broadcast_index.h"
#include "features/presence/point_index.h"
#include "features/presence/profile.h"
#include "features/presence/visibility.h"

namespace waggle::presence {

// An entity is not indexed while it is absent, or while k-anonymity withholds it.
struct Entity : PointIndex::Item {
  using Deadlines = std::multimap<Instant, Entity*>;
  using Alarms = std::multimap<std::int64_t, Entity*>;  // by wall-clock time

  // Kept for entities whose position is obscured. Never sent to readers.
  struct Undisclosed {
    Position position;
    Vector velocity{};
    Position anonymized{};  // the anonymizer's result for `position`
    Position cell{};
    std::string group{};  // its anonymity group; empty if it needs none
  };

  // A prediction, and the real state that it covers.
  struct Predicted {
    PredictionMark mark;
    ProfilePtr profile;
    Position position;  // empty if there was no real update
    Vector velocity{};
    Now when;
    // Restored with the position, so that readers see the same result as before.
    std::optional<Undisclosed> obscured;

    [[nodiscard]] bool has_real_state(Instant now) const {
      return position &&
             (profile->lifetime == Millis{} || now < when.monotonic + profile->lifetime);
    }
  };

  // Allocated only when a feature needs it, which keeps plain entities small.
  struct Extras {
    RuleSet rules = 0;  // those in force
    bool off_timetable = false;
    bool blocked = false;                   // see features/presence/blocking.h
    std::optional<Alarms::iterator> alarm;  // when `rules` or `off_timetable` can change
    std::unique_ptr<Predicted> predicted;
    BroadcastIndex::Node broadcast;
  };

  const std::string* name = nullptr;
  ProfilePtr profile;
  Position position;  // as disclosed; empty if its anonymizer failed
  Vector velocity{};
  std::int64_t updated = 0;
  std::uint64_t generation = 0;  // of its last update; see EntityTable
  std::unique_ptr<Extras> extras;
  std::unique_ptr<Undisclosed> undisclosed;
  Deadlines::iterator deadline;  // the end of its space's deadlines if it has none

  [[nodiscard]] RuleSet rules() const { return extras ? extras->rules : 0; }
  // Null if its state is real.
  [[nodiscard]] const Predicted* predicted() const {
    return extras ? extras->predicted.get() : nullptr;
  }
  [[nodiscard]] const ProfilePtr& real_profile() const {
    return predicted() != nullptr ? predicted()->profile : profile;
  }
  [[nodiscard]] bool blocked() const { return extras && extras->blocked; }
  [[nodiscard]] bool absent() const { return !position || (extras && extras->off_timetable); }
};

}  // namespace waggle::presence
