#pragma once

// A space with a clock. The agent "owner" owns its entities, and "medic" has the role "medics".

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "features/presence/matcher.h"

namespace waggle::presence {

struct TestSpace {
  static constexpr std::int64_t kStart = 1'000'000;

  explicit TestSpace(System system = System::kCartesian2) : space(system, 7, "s") {
    space.set_time(now);
  }

  [[nodiscard]] Result<ProfilePtr> profile(const Settings& settings) {
    return pool.intern({AgentId("owner"), Incarnation(1)},
                       std::make_shared<const Settings>(settings));
  }
  // `settings` replace all earlier ones.
  void set(const std::string& name, const Position& position, const Settings& settings = {}) {
    space.update(space.find_or_add(name), {name, position, {1, 0, 0}}, profile(settings).value(),
                 now);
  }
  void predict(const std::string& name, const Position& position, const Prediction& prediction,
               const Settings& settings = {}) {
    const ProfilePtr real = profile(settings).value();
    space.predict(space.find_or_add(name), {name, position}, real,
                  profile(*with_prediction(real->settings, prediction)).value(), now,
                  lifetime_of(real->settings, prediction));
  }
  // Stops wherever the space asks to be woken, as a coordinator does.
  void wait(std::int64_t millis) {
    const Instant end = now.monotonic + Millis{millis};
    do {
      const Instant next = std::clamp(space.next_expiry(), now.monotonic, end);
      now = {next, now.wall_millis + (next - now.monotonic).count};
      space.advance(now);
    } while (now.monotonic < end);
  }

  [[nodiscard]] Matcher matcher(const Selector& selector, const char* reader = "reader") const {
    return Matcher::make(space, selector, {AgentId(reader)}).value();
  }
  [[nodiscard]] Matches query(const Selector& selector = {}, std::size_t nearest = 0,
                              const char* reader = "reader") {
    const Matcher search = matcher(selector, reader);
    return selector.past ? search.visitors(nearest, now.wall_millis, scanned)
                         : search.nearest(nearest, now.wall_millis, scanned);
  }
  // The names of the matches, joined.
  [[nodiscard]] std::string names(const Selector& selector = {}, const char* reader = "reader") {
    std::string joined;
    for (const Sighting& seen : query(selector, 0, reader).entities) joined += seen.entity;
    return joined;
  }
  [[nodiscard]] Result<Trail> trail(const std::string& name, const Selector& period = {},
                                    const char* reader = "reader") {
    return matcher(period, reader).trail(name, 0, now.wall_millis, scanned);
  }

  const std::set<AgentId> medics{AgentId("medic")};
  Anonymizer custom{.accuracy = 10};  // has the name "custom"
  ProfilePool pool{
      Catalog{[this](const std::string& name) { return name == "medics" ? &medics : nullptr; },
              [this](const std::string& name) { return name == "custom" ? &custom : nullptr; }}};
  Space space;
  Now now{Instant{5}, kStart};
  std::size_t scanned = 0;
};

}  // namespace waggle::presence
