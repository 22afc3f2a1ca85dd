#include "features/presence/trail_log.h"

#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/presence/limits.h"
#include "tests/features/presence/random_positions.h"
#include "tests/features/presence/test_space.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(trail_log_test)

const Settings kKeepsTrail{.trail = Duration(60'000)};

std::string x_coordinates(const Result<Trail>& trail) {
  if (!trail) return "none";
  std::string joined;
  for (const TrailPoint& point : trail->points)
    joined +=
        (joined.empty() ? "" : " ") + std::to_string(std::lround(point.position.coordinates[0]));
  return joined;
}

BOOST_AUTO_TEST_CASE(trails_and_past_queries_match_brute_force) {
  constexpr std::int64_t kFrameMillis = 10;
  Prng random(6);
  TestSpace tested;
  std::vector<std::map<std::string, Position>> frames(1);
  std::size_t visitors = 0;
  for (int step = 0; step < 600; ++step) {
    const std::string name = std::to_string(random.below(12));
    if (random.chance(3, 4)) {
      frames.back()[name] = Position::xy(uniform(random, 0, 20), uniform(random, 0, 20));
      tested.set(name, frames.back()[name], kKeepsTrail);
    } else if (frames.back().erase(name) > 0) {
      tested.space.erase(*tested.space.find(name));
    }
    tested.wait(kFrameMillis);

    const std::int64_t first = random.between(0, step);
    const std::int64_t last = random.between(first, std::min<std::int64_t>(step, first + 20));
    const Selector selector{.at = Position::xy(10, 10),
                            .radius = 5,
                            .since = TestSpace::kStart + kFrameMillis * first + 1,
                            .until = TestSpace::kStart + kFrameMillis * last + 1,
                            .past = true};
    std::map<std::string, Position> expected;
    std::vector<Position> path;
    for (auto frame = frames.begin() + first; frame <= frames.begin() + last; ++frame) {
      for (const auto& [entity, position] : *frame) {
        if (reference_distance(position, selector.at) <= 5) expected[entity] = position;
        if (entity == name && (path.empty() || path.back() != position)) path.push_back(position);
      }
    }
    std::map<std::string, Position> found;
    for (const Sighting& seen : tested.query(selector).entities) found[seen.entity] = seen.position;
    BOOST_REQUIRE(found == expected);
    const Trail trail = tested.trail(name, selector).value_or(Trail{});
    BOOST_REQUIRE(std::ranges::equal(trail.points, path, {}, &TrailPoint::position));
    visitors += found.size();
    frames.push_back(frames.back());
  }
  BOOST_TEST(visitors > 500U);
}

BOOST_AUTO_TEST_CASE(a_trail_has_only_what_its_reader_could_see_at_the_time) {
  Settings settings = kKeepsTrail;
  settings.privacy =
      Privacy{.rules = {{.zone = Zone{Position::xy(2, 0), 0.5}},
                        {.during = {{TestSpace::kStart + 30, TestSpace::kStart + 45}}}}};
  TestSpace tested;
  for (int x = 1; x <= 5; ++x) {
    tested.set("e", Position::xy(x, 0), settings);
    tested.wait(1);
    BOOST_TEST(tested.trail("e").has_value() == (x % 2 == 1 && x != 5));
    tested.wait(9);
  }
  BOOST_TEST(x_coordinates(tested.trail("e")) == "1 3 5");
  BOOST_TEST(tested.trail("e")->points.back().since == TestSpace::kStart + 45);
  BOOST_TEST(x_coordinates(tested.trail("e", {}, "owner")) == "1 2 3 4 5");
  for (const auto& [x, seen] : {std::pair(1, "e"), {2, ""}, {4, ""}})
    BOOST_TEST(tested.names({.at = Position::xy(x, 0), .radius = 0.1, .past = true}) == seen);
}

BOOST_AUTO_TEST_CASE(new_privacy_settings_erase_a_trail_which_then_has_only_cells) {
  TestSpace tested;
  tested.set("e", Position::xy(1, 0), kKeepsTrail);
  Settings blurred = kKeepsTrail;
  blurred.privacy = Privacy{.precision = 10};
  for (const int x : {2, 3, 14}) {
    tested.wait(10);
    tested.set("e", Position::xy(x, 0), blurred);
  }
  BOOST_TEST(x_coordinates(tested.trail("e")) == "5 15");
  BOOST_TEST((tested.trail("e")->points.front().velocity == Vector{}));
  blurred.trail.reset();
  tested.set("e", {}, blurred);
  BOOST_TEST((tested.trail("e").error().code == Code::kRejected));
  BOOST_TEST(tested.space.trails().tracks().empty());
}

BOOST_AUTO_TEST_CASE(withheld_and_predicted_positions_are_not_logged) {
  Settings settings = kKeepsTrail;
  settings.privacy = Privacy{.k_anonymity = 2};
  TestSpace tested;
  tested.set("a", Position::xy(1, 0), settings);
  BOOST_TEST(x_coordinates(tested.trail("a")) == "none");
  tested.set("a", Position::xy(101, 0), settings);
  tested.set("b", Position::xy(102, 0), settings);
  BOOST_TEST(x_coordinates(tested.trail("a")) == "150");
  tested.set("c", Position::xy(1, 0), kKeepsTrail);
  tested.predict("c", Position::xy(2, 0), {1, Duration(50)}, kKeepsTrail);
  BOOST_TEST(x_coordinates(tested.trail("c")) == "1");
}

BOOST_AUTO_TEST_CASE(a_trail_outlives_its_entity_but_not_its_length_or_retention) {
  TestSpace tested;
  tested.set("a", Position::xy(1, 0), {.ttl = Duration(100), .trail = Duration(500)});
  tested.set("b", Position::xy(1, 0),
             {.privacy = Privacy{.retention = Duration(300)}, .trail = Duration(500)});
  tested.wait(299);
  BOOST_TEST(tested.names({.past = true}) == "ab");
  tested.wait(1);
  BOOST_TEST(tested.names({.past = true}) == "a");
  BOOST_TEST(tested.trail("a")->points.at(0).until == TestSpace::kStart + 100);
  tested.wait(300);
  BOOST_TEST(x_coordinates(tested.trail("a")) == "none");
  tested.wait(1'000);
  BOOST_TEST((tested.space.trails().tracks().empty() && tested.space.trails().past_points() == 0));
}

BOOST_AUTO_TEST_CASE(limits_drop_the_oldest_points_and_say_so) {
  TestSpace tested;
  for (int x = 0; x < 2'000; ++x) {
    tested.wait(1);
    tested.set("long", Position::xy(x, 0), kKeepsTrail);
    if (x < 3) tested.set("short", Position::xy(x, 0), kKeepsTrail);
  }
  BOOST_TEST(tested.trail("long")->points.size() == limits::kTrailPoints);
  BOOST_TEST((tested.trail("long")->truncated && tested.query({.past = true}).truncated));
  BOOST_TEST(!tested.trail("long", {.max_age = Duration(100)})->truncated);
  tested.space.trails().shorten(2);
  BOOST_TEST(x_coordinates(tested.trail("long")) == "1997 1998 1999");
  BOOST_TEST(!tested.trail("short")->truncated);
  BOOST_TEST(tested.space.trails().past_points() == 4U);
}

BOOST_AUTO_TEST_CASE(a_trail_is_hidden_with_its_entity_even_if_that_adds_no_point) {
  Settings ruled = kKeepsTrail;
  ruled.privacy = Privacy{.rules = {{.statuses = {"away"}}}};
  Settings absent = ruled;
  absent.status = "away";
  absent.timetable = Timetable{{TestSpace::kStart + 100}};
  Settings grouped = kKeepsTrail;
  grouped.privacy = Privacy{.k_anonymity = 2};
  TestSpace tested;
  for (const char* name : {"a", "b"}) tested.set(name, Position::xy(1, 0), ruled);
  for (const char* name : {"c", "d"}) tested.set(name, Position::xy(1, 0), grouped);
  BOOST_TEST(tested.names({.past = true}) == "abcd");
  tested.predict("a", {}, {1, Duration(50), "away"}, ruled);
  tested.set("b", {}, absent);
  tested.set("c", Position::xy(500, 0), grouped);
  BOOST_TEST(tested.names({.past = true}) == "");
  for (const char* name : {"a", "b", "c", "d"})
    BOOST_TEST(x_coordinates(tested.trail(name)) == "none");
  BOOST_TEST(tested.names({.past = true}, "owner") == "abcd");
}

BOOST_AUTO_TEST_CASE(a_past_query_does_not_find_an_entity_while_k_anonymity_withheld_it) {
  TestSpace tested;
  for (const char* name : {"a", "b"}) {
    tested.set(name, Position::xy(1, 0), {.privacy = Privacy{.k_anonymity = 2}});
    tested.wait(10);
  }
  BOOST_TEST(tested.names({.until = TestSpace::kStart + 5, .past = true}) == "");
  BOOST_TEST(tested.names({.past = true}) == "ab");
}

BOOST_AUTO_TEST_CASE(a_past_query_says_that_a_whole_trail_was_dropped_until_it_would_have_expired) {
  TestSpace tested;
  tested.set("gone", Position::xy(1, 0), {.ttl = Duration(10), .trail = Duration(500)});
  tested.set("here", Position::xy(1, 0), kKeepsTrail);
  tested.wait(20);
  tested.space.drop_orphaned_trails();
  BOOST_TEST(tested.names({.past = true}) == "here");
  BOOST_TEST(tested.query({.past = true}).truncated);
  BOOST_TEST(!tested.query({.max_age = Duration(5), .past = true}).truncated);
  tested.wait(490);
  BOOST_TEST(!tested.query({.past = true}).truncated);
}

BOOST_AUTO_TEST_CASE(trails_are_shortened_no_more_than_is_needed) {
  TrailLog::Census census{};
  census[0] = 7;
  census[2] = 10;
  census[limits::kTrailPoints] = 2;
  BOOST_TEST(length_that_fits(census, 11) == 0U);
  BOOST_TEST(length_that_fits(census, 24) == 2U);
  BOOST_TEST(length_that_fits(census, 101) == 40U);
  BOOST_TEST(length_that_fits(census, 9'999) == limits::kTrailPoints);
}

BOOST_AUTO_TEST_CASE(a_past_query_for_the_nearest_keeps_the_nearest) {
  TestSpace tested;
  for (int x = 0; x < 10; ++x)
    tested.set(std::to_string(x), Position::xy(x, 0), x % 2 == 0 ? kKeepsTrail : Settings{});
  const Matches found = tested.query({.at = Position::xy(6.2, 0), .past = true}, 2);
  BOOST_TEST((found.entities.size() == 2 && found.entities[0].entity == "6" &&
              found.entities[1].entity == "7" && !found.truncated));
}

BOOST_AUTO_TEST_CASE(an_entity_that_has_not_appeared_yet_has_an_empty_trail) {
  TestSpace tested;
  tested.set("later", Position::xy(1, 0),
             {.trail = Duration(500), .timetable = Timetable{{TestSpace::kStart + 100}}});
  tested.set("alone", Position::xy(1, 0),
             {.privacy = Privacy{.k_anonymity = 2}, .trail = Duration(500)});
  BOOST_TEST(x_coordinates(tested.trail("later")) == "");
  BOOST_TEST(x_coordinates(tested.trail("alone", {}, "owner")) == "");
  BOOST_TEST(x_coordinates(tested.trail("alone")) == "none");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
