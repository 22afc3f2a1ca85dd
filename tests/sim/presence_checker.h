#pragma once

// The oracle for presence in the space "yard": which entities a watch or query must show, and what
// the events of a watch add up to.

#include <cmath>
#include <map>
#include <string>

#include "presence/calls.h"

namespace waggle::sim {

using Positions = std::map<std::string, presence::Position>;

inline constexpr double kAreaRadius = 10.5;

// The circle around the entity `around`, or around the origin if that is empty.
[[nodiscard]] inline presence::Selector area(const std::string& around) {
  using presence::Position;
  return {"yard", around.empty() ? Position::xy(0, 0) : Position(), around, kAreaRadius};
}

[[nodiscard]] inline Positions within_area(Positions all, const std::string& around) {
  if (!around.empty() && !all.contains(around)) return {};
  const presence::Vector center = all[around].coordinates;
  std::erase_if(all, [&](const auto& entry) {
    const presence::Vector& at = entry.second.coordinates;
    return entry.first == around || std::hypot(at[0] - center[0], at[1] - center[1]) > kAreaRadius;
  });
  return all;
}

// Returns false if the event reports a failure or contradicts the earlier ones.
[[nodiscard]] inline bool replay_event(const presence::WatchEvent& event, Positions& view) {
  using presence::EventKind;
  if (event.kind >= EventKind::kReady) return event.kind == EventKind::kReady;
  const bool known = view.erase(event.sighting.entity) != 0;
  if (event.kind != EventKind::kLeave) view[event.sighting.entity] = event.sighting.position;
  return known != (event.kind == EventKind::kEnter);
}

}  // namespace waggle::sim
