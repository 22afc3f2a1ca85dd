#pragma once

// The oracle for presence in the space "yard": which entities a watch or query must show, and what
// the events of a watch add up to.

#include <cmath>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "features/presence/calls.h"

namespace waggle::sim {

using Positions = std::map<std::string, presence::Position>;

inline constexpr double kAreaRadius = 10.5;
inline constexpr double kRadioRadius = 7.5;
inline constexpr std::uint64_t kRadioRelays = 2;
inline constexpr double kShyFromX = 5;
// Outlasts every run.
inline constexpr presence::Duration kLongPrediction{86'400'000};

// The circle around the entity `around`, or around the origin if that is empty.
[[nodiscard]] inline presence::Selector area(const std::string& around) {
  using presence::Position;
  return {"yard", around.empty() ? Position::xy(0, 0) : Position(), around, kAreaRadius};
}

// The last digit of an entity's name selects its features. Odd ones broadcast and relay.
[[nodiscard]] inline bool is_radio(const std::string& entity) {
  return entity.back() % 2 == 1;
}
// These have a rule that hides them in the east.
[[nodiscard]] inline bool is_shy(const std::string& entity) {
  return entity.back() == '3' || entity.back() == '5';
}

// Null for a plain entity.
[[nodiscard]] inline presence::SettingsPtr settings_for(const std::string& entity, bool low_power) {
  using presence::Duration;
  using presence::Position;
  presence::Settings settings;
  if (low_power) settings.power_mode = presence::PowerMode::kLowPower;
  if (is_radio(entity)) {
    settings.broadcast_radius = kRadioRadius;
    settings.max_propagation = kRadioRelays;
    settings.trail = Duration(5'000);
  }
  if (is_shy(entity)) {
    const presence::Zone east{.box = {{Position::xy(kShyFromX, -99), Position::xy(99, 99)}}};
    settings.privacy = presence::Privacy{.rules = {{.zone = east}}};
    // Each window opens as the other closes, so the entity stays whatever the wall clock does.
    settings.timetable = presence::Timetable{{0, 0, Duration(4'000), Duration(2'000)},
                                             {2'000, 0, Duration(4'000), Duration(2'000)}};
  }
  if (settings == presence::Settings{}) return nullptr;
  return std::make_shared<const presence::Settings>(std::move(settings));
}

// `owns` tells the reader's own entities.
[[nodiscard]] inline Positions visible_to(Positions all,
                                          const std::function<bool(const std::string&)>& owns) {
  std::erase_if(all, [&](const auto& entry) {
    return is_shy(entry.first) && entry.second.coordinates[0] >= kShyFromX && !owns(entry.first);
  });
  return all;
}

[[nodiscard]] inline Positions within_area(Positions all, const std::string& around) {
  if (!around.empty() && !all.contains(around)) return {};
  const presence::Position center = around.empty() ? presence::Position() : all.at(around);
  const auto within = [](const presence::Position& a, const presence::Position& b, double radius) {
    return std::hypot(a.coordinates[0] - b.coordinates[0], a.coordinates[1] - b.coordinates[1]) <=
           radius;
  };
  Positions heard{{"", center}};
  for (std::uint64_t relays = 0; relays <= kRadioRelays; ++relays)
    for (const auto& listener : Positions(heard))
      for (const auto& sender : all)
        if (is_radio(sender.first) && within(sender.second, listener.second, kRadioRadius))
          heard.insert(sender);
  std::erase_if(all, [&](const auto& entry) {
    return entry.first == around || !within(entry.second, center, kAreaRadius) ||
           (is_radio(entry.first) && !heard.contains(entry.first));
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
