#include "features/presence/reach.h"

#include <algorithm>
#include <map>
#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/features/presence/random_positions.h"
#include "tests/features/presence/test_space.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(reach_test)

struct Radio {
  Position position;
  double radius = 0;
  std::uint64_t max_propagation = 0;
  bool hidden = false;
};
using Radios = std::map<std::string, Radio>;
using HopCounts = std::map<std::string, std::uint64_t>;

// Floods outwards from each source, which is the opposite direction to the product's search.
HopCounts flood(const Radios& radios, const Position& origin, double area) {
  const auto reaches = [](const Radio& from, const Position& to) {
    return reference_distance(from.position, to) <= from.radius;
  };
  HopCounts heard;
  for (const auto& [name, source] : radios) {
    if (source.hidden || reference_distance(source.position, origin) > area) continue;
    Radios senders{{name, source}};
    for (std::uint64_t hops = 0; hops <= source.max_propagation; ++hops) {
      if (source.radius == 0 || std::ranges::any_of(senders, [&](const auto& one) {
            return reaches(one.second, origin);
          })) {
        heard[name] = hops;
        break;
      }
      for (const auto& [unused, sender] : Radios(senders))
        for (const auto& relay : radios)
          if (!relay.second.hidden && relay.second.radius > 0 && !senders.contains(relay.first) &&
              reaches(sender, relay.second.position))
            senders.insert(relay);
    }
  }
  return heard;
}

HopCounts hop_counts(const Matches& matches) {
  HopCounts counts;
  for (const Sighting& seen : matches.entities) counts[seen.entity] = seen.hops;
  return counts;
}

// Within a square of 200 m, which in WGS84 straddles the antimeridian.
Position nearby_position(Prng& random, System system) {
  const Position center = system == System::kWgs84 ? Position::lat_lon(60, 180) : Position{system};
  return displaced(
      center, {uniform(random, -100, 100), uniform(random, -100, 100), uniform(random, -9, 9)});
}

Settings settings_of(const Radio& radio) {
  Settings settings{.broadcast_radius = radio.radius, .max_propagation = radio.max_propagation};
  if (radio.hidden) settings.privacy = Privacy{.deny = {"reader"}};
  return settings;
}

BOOST_AUTO_TEST_CASE(hops_match_brute_force_and_a_kept_matcher_hears_of_every_change) {
  for (const System system : kAllSystems) {
    Prng random(4);
    TestSpace tested(system);
    Radios radios;
    const Selector watched{"s", nearby_position(random, system)};
    Matcher kept = tested.matcher(watched);
    HopCounts shown;
    std::size_t relayed = 0;
    for (int step = 1; step <= 600; ++step) {
      const std::string name = std::to_string(random.below(130));
      if (random.chance(9, 10)) {
        Radio& radio = radios[name] = {nearby_position(random, system)};
        if (random.chance(9, 10)) radio.radius = uniform(random, 5, 35);
        if (radio.radius > 0 && step > 20) radio.max_propagation = random.below(4);
        radio.hidden = random.chance(1, 8);
        tested.set(name, radio.position, settings_of(radio));
      } else if (radios.erase(name) > 0) {
        tested.space.erase(*tested.space.find(name));
      }
      std::vector<std::string> changed = kept.follow_relays();
      changed.push_back(name);
      tested.space.clear_traces();
      for (const std::string& one : changed) {
        shown.erase(one);
        const Entity* entity = tested.space.find(one);
        if (const auto metres = entity != nullptr ? kept.match(*entity, 0) : std::nullopt)
          shown[one] = kept.sighting(*entity, *metres, 0).hops;
      }
      BOOST_REQUIRE(shown == hop_counts(tested.query(watched)));
      if (step % 30 != 0) continue;
      Selector selector{"s", nearby_position(random, system)};
      if (random.chance(1, 2)) selector.radius = 50;
      const HopCounts expected = flood(radios, selector.at, selector.radius.value_or(kUnbounded));
      BOOST_REQUIRE(hop_counts(tested.query(selector)) == expected);
      for (const auto& [entity, hops] : expected) relayed += hops > 0 ? 1 : 0;
    }
    BOOST_TEST(relayed > 20U);
  }
}

BOOST_AUTO_TEST_CASE(three_hops_examine_only_the_surroundings_of_what_they_reach) {
  TestSpace tested;
  for (int x = 0; x < 150; ++x)
    for (int y = 0; y < 150; ++y)
      tested.set(std::to_string(1'000 * x + y), Position::xy(x, y),
                 {.broadcast_radius = 1, .max_propagation = 3});
  tested.set("tower", Position::xy(-1e6, 0), {.broadcast_radius = 1e5});
  const Matches found = tested.query({"s", Position::xy(75, 75)});
  BOOST_TEST(found.entities.size() == 41U);  // those within four steps along the grid
  BOOST_TEST(found.entities.back().hops == 3);
  BOOST_TEST(tested.scanned < 500U);
}

BOOST_AUTO_TEST_CASE(a_crowd_is_not_searched_once_for_each_of_its_members) {
  Prng random(5);
  TestSpace tested;
  for (int i = 0; i < 3'000; ++i)
    tested.set(std::to_string(i), Position::xy(uniform(random, 0, 30), uniform(random, 0, 3)),
               {.broadcast_radius = 10, .max_propagation = 3});
  BOOST_TEST(tested.query({"s", Position::xy(0, 0)}).entities.size() == 3'000U);
  BOOST_TEST(tested.scanned < 30'000U);
}

BOOST_AUTO_TEST_CASE(a_kept_matcher_follows_small_moves_of_several_entities_at_once) {
  for (const System system : kAllSystems) {
    Prng random(7);
    TestSpace tested(system);
    Radios radios;
    for (int i = 0; i < 90; ++i) {
      const Radio& radio =
          radios[std::to_string(i)] = {nearby_position(random, system), uniform(random, 20, 45), 3};
      tested.set(std::to_string(i), radio.position, settings_of(radio));
    }
    const Selector watched{"s", nearby_position(random, system)};
    Matcher kept = tested.matcher(watched);
    std::size_t rerouted = 0;
    for (int step = 0; step < 1'000; ++step) {
      tested.space.clear_traces();
      for (std::uint64_t moves = 1 + random.below(4); moves > 0; --moves) {
        const std::string name = std::to_string(random.below(radios.size()));
        Radio& radio = radios.at(name);
        radio.position =
            displaced(radio.position, {uniform(random, -4, 4), uniform(random, -4, 4)});
        if (random.chance(1, 20)) radio.radius = uniform(random, 20, 45);
        radio.hidden = random.chance(1, 20);
        tested.set(name, radio.position, settings_of(radio));
      }
      rerouted += kept.follow_relays().size();
      BOOST_REQUIRE(hop_counts(kept.nearest(0, 0, tested.scanned)) ==
                    hop_counts(tested.query(watched)));
    }
    BOOST_TEST(rerouted > 50U);
  }
}

BOOST_AUTO_TEST_CASE(a_move_that_changes_no_route_examines_only_its_neighbours) {
  const Settings radio{.broadcast_radius = 2.5, .max_propagation = 8};
  TestSpace tested;
  for (int x = -30; x <= 30; ++x)
    for (int y = -30; y <= 30; ++y)
      tested.set(std::to_string(100 * x + y), Position::xy(x, y), radio);
  Matcher kept = tested.matcher({"s", Position::xy(0, 0)});
  BOOST_TEST(kept.all(0).size() > 1'000U);
  BOOST_TEST(kept.take_routing_cost() > 1'000U);
  tested.space.clear_traces();
  tested.set("505", Position::xy(5.1, 5), radio);
  BOOST_TEST(kept.follow_relays().empty());
  BOOST_TEST(kept.take_routing_cost() < 100U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
