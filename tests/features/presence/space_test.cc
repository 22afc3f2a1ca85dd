#include "features/presence/space.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/presence/limits.h"
#include "features/presence/matcher.h"
#include "tests/features/presence/random_positions.h"
#include "tests/features/presence/test_space.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(space_test)

Selector random_selector(Prng& random, System system) {
  Selector selector{"s", random_position(random, system)};
  if (random.chance(1, 2)) selector.radius = std::pow(10, random.between(0, 7));
  if (random.chance(1, 2)) return selector;
  Box& box = selector.box.emplace(random_position(random, system), random_position(random, system));
  for (std::size_t axis = 0; axis < (system == System::kWgs84 ? 1U : 3U); ++axis)
    if (box.low.coordinates[axis] > box.high.coordinates[axis])
      std::swap(box.low.coordinates[axis], box.high.coordinates[axis]);
  return selector;
}

bool reference_contains(const Box& box, const Position& position) {
  for (std::size_t axis = 0; axis < 3; ++axis) {
    const bool above = position.coordinates[axis] >= box.low.coordinates[axis];
    const bool below = position.coordinates[axis] <= box.high.coordinates[axis];
    const bool wraps = box.low.coordinates[axis] > box.high.coordinates[axis];
    if (!(wraps ? above || below : above && below)) return false;
  }
  return true;
}

std::size_t compare_with_brute_force(TestSpace& tested,
                                     const std::map<std::string, Position>& truth,
                                     const Selector& selector, std::size_t nearest) {
  std::vector<std::pair<double, std::string>> expected;
  for (const auto& [name, position] : truth) {
    const double metres = reference_distance(selector.at, position);
    if (metres <= selector.radius.value_or(kUnbounded) &&
        (!selector.box || reference_contains(*selector.box, position)))
      expected.emplace_back(metres, name);
  }
  std::ranges::sort(expected);
  if (nearest > 0) expected.resize(std::min(nearest, expected.size()));
  const std::vector<Sighting> found = tested.query(selector, nearest).entities;
  BOOST_REQUIRE_EQUAL(found.size(), expected.size());
  for (std::size_t i = 0; i < found.size(); ++i) {
    BOOST_REQUIRE_EQUAL(found[i].entity, expected[i].second);
    BOOST_REQUIRE_SMALL(found[i].distance - expected[i].first, 2e-5);
  }
  return found.size();
}

BOOST_AUTO_TEST_CASE(queries_match_brute_force_while_entities_come_move_and_go) {
  for (const System system : kAllSystems) {
    Prng random(1);
    TestSpace tested(system);
    std::map<std::string, Position> truth;
    std::size_t matches = 0;
    for (int step = 0; step < 9'000; ++step) {
      const std::string name = std::to_string(random.below(800));
      const bool shrinking = step / 3'000 == 1;
      if (random.chance(shrinking ? 1 : 90, 100)) {
        tested.set(name, truth[name] = random_position(random, system));
      } else if (truth.erase(name) > 0) {
        tested.space.erase(*tested.space.find(name));
      }
      if (step % 50 != 0) continue;
      const Selector selector = random_selector(random, system);
      matches += compare_with_brute_force(tested, truth, selector, 7 * random.below(2));
    }
    BOOST_TEST(matches > 5'000U);
  }
}

BOOST_AUTO_TEST_CASE(a_small_query_examines_few_entities_and_a_huge_one_is_truncated) {
  TestSpace tested(System::kCartesian2);
  for (int x = 0; x < 101; ++x)
    for (int y = 0; y < 100; ++y) tested.set(std::to_string(100 * x + y), Position::xy(x, y));
  BOOST_TEST(tested.query({"s", Position::xy(50, 50)}, 5).entities.back().distance == 1);
  BOOST_TEST(tested.scanned < 200U);
  const Matches all = tested.query();
  BOOST_TEST((all.truncated && all.entities.size() == limits::kEntitiesPerCall));
}

BOOST_AUTO_TEST_CASE(obscured_positions_are_stable_and_within_their_accuracy) {
  Prng random(2);
  for (const System system : kAllSystems) {
    for (const Privacy& privacy :
         {Privacy{.precision = 50}, Privacy{.cloak = 50}, Privacy{.noise = 50}}) {
      TestSpace tested(system);
      for (int i = 0; i < 100; ++i) {
        const Position exact = random_position(random, system);
        tested.set("e", exact, {.privacy = privacy});
        const Sighting seen = tested.query({"s", exact}).entities.at(0);
        BOOST_REQUIRE(seen.distance <= seen.details->accuracy && seen.velocity == Vector{});
        BOOST_REQUIRE_SMALL(seen.distance - reference_distance(exact, seen.position), 1e-6);
        // Another place in the same cell is indistinguishable, also for a recreated entity.
        tested.space.erase(*tested.space.find("e"));
        tested.set("e", displaced(cell_center(exact, 50), {1, 1, 0}), {.privacy = privacy});
        BOOST_REQUIRE(tested.query().entities.at(0).position == seen.position);
        tested.space.erase(*tested.space.find("e"));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_cloak_hides_the_crossing_of_a_cell_boundary) {
  TestSpace tested(System::kCartesian2);
  for (const auto& [x, disclosed] : {std::pair(99, 50), {101, 50}, {149, 50}, {151, 150}}) {
    tested.set("e", Position::xy(x, 50), {.privacy = Privacy{.cloak = 100}});
    BOOST_TEST(tested.query().entities.at(0).position.coordinates[0] == disclosed);
  }
}

BOOST_AUTO_TEST_CASE(exactly_the_groups_of_at_least_k_are_disclosed) {
  Prng random(3);
  TestSpace tested(System::kCartesian2);
  std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> groups;  // cell and k
  for (int step = 0; step < 1'000; ++step) {
    const std::string name = std::to_string(random.below(20));
    if (random.chance(4, 5)) {
      const auto [cell, k] = groups[name] = {random.below(3), 1 + random.below(3)};
      tested.set(name, Position::xy(100 * static_cast<double>(cell) + uniform(random, 0, 99), 1),
                 {.privacy = Privacy{.k_anonymity = k}});
    } else if (groups.erase(name) > 0) {
      tested.space.erase(*tested.space.find(name));
    }
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> sizes;
    for (const auto& [entity, group] : groups) ++sizes[group];
    std::vector<std::string> expected;
    for (const auto& [entity, group] : groups)
      if (sizes[group] >= group.second) expected.push_back(entity);
    BOOST_REQUIRE(std::ranges::equal(tested.query().entities, expected, {}, &Sighting::entity));
  }
}

// The allocator's next size is 224 bytes.
BOOST_AUTO_TEST_CASE(a_plain_entity_takes_at_most_192_bytes) {
  TestSpace tested;
  tested.set("e", Position::xy(0, 0), {.broadcast_radius = 5, .ttl = Duration(9)});
  BOOST_TEST((!tested.space.find("e")->extras && !tested.space.find("e")->undisclosed));
  BOOST_TEST(sizeof(NameTable<Entity>::Entry) <= 192U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
