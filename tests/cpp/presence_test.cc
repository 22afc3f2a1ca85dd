// Presence as a user of the library sees it.

#include <cmath>
#include <mutex>
#include <stdexcept>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <waggle/presence.h>

#include "tests/cpp/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(presence_test)

using presence::EventKind;
using presence::Position;

BOOST_AUTO_TEST_CASE(entities_are_published_found_and_watched) {
  std::mutex mutex;
  std::vector<EventKind> events;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob =
      join(member(*hive, "bob"), {.on_presence = [&](const presence::WatchEvent& event) {
             const std::lock_guard lock(mutex);
             events.push_back(event.kind);
           }});
  Presence owner(*ada);
  Presence reader(*bob);
  const presence::Selector area{.space = "yard", .at = Position::xy(0, 0), .radius = 6};
  take(owner.set_many("yard", {{"r1", Position::xy(3, 4), {1, 0, 0}}, {"far", Position::xy(9, 9)}},
                      {.status = "busy"}));
  take(reader.watch("gate", area));

  const presence::Matches found = take(reader.query(area));
  BOOST_REQUIRE_EQUAL(found.entities.size(), 1U);
  const presence::Sighting& robot = found.entities.front();
  BOOST_TEST(
      (robot.distance == 5 && robot.details->owner == "ada" && robot.details->status == "busy"));
  BOOST_TEST((robot.extrapolate(std::chrono::seconds(2)) == Position::xy(5, 4)));
  BOOST_TEST((reader.set("yard", {"r1", Position::xy(0, 0)}).error().code == StatusCode::kDenied));
  BOOST_TEST(
      (owner.set("yard", {"r1", Position::xy(NAN, 0)}).error().code == StatusCode::kRejected));
  BOOST_TEST(take(owner.remove("yard", {"r1", "absent"})) == 1U);
  BOOST_TEST(take(reader.query(area)).entities.empty());
  take(reader.unwatch("gate"));
  const std::lock_guard lock(mutex);
  BOOST_TEST((events == std::vector{EventKind::kEnter, EventKind::kReady, EventKind::kLeave}));
}

BOOST_AUTO_TEST_CASE(a_region_limits_claims_and_rounds) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  const std::string region = presence::region_name("yard", Position::xy(0, 0), 5);
  take(Presence(*ada).set("yard", {"r1", Position::xy(1, 1)}));
  take(ada->claim(region));
  BOOST_TEST((bob->claim(presence::region_name("yard", Position::xy(7, 0), 3)).error().code ==
              StatusCode::kConflict));
  BOOST_TEST(take(bob->synchronize({"route"}, {.area = region})).answered ==
             std::vector<std::string>{"ada"});
}

BOOST_AUTO_TEST_CASE(a_registered_anonymizer_decides_the_position_and_fails_closed) {
  const auto to_street = [](const presence::ExactPosition& exact) {
    if (exact.space != "town" || exact.entity != "e" || exact.owner != "ada" ||
        exact.position.coordinates[0] < 0)
      throw std::runtime_error("off the map");
    return Position::xy(exact.position.coordinates[0], 0);
  };
  BOOST_TEST(!StateSynchronizer::open({.anonymizers = {{"street", {50}}}}));
  BOOST_TEST(!StateSynchronizer::open({.anonymizers = {{"street", {0, to_street}}}}));
  const auto hive = serve({.anonymizers = {{"street", {50, to_street}}}});
  const auto ada = join(member(*hive, "ada"));
  Presence world(*ada);
  BOOST_TEST(!world.set("town", {"e", Position::xy(1, 2)},
                        {.privacy = presence::Privacy{.anonymizer = "other"}}));
  take(world.set(
      "town", {"e", Position::xy(3, 4)},
      {.privacy = presence::Privacy{.anonymizer = "street"}, .trail = std::chrono::hours(1)}));
  BOOST_TEST((take(world.query({"town"})).entities.at(0).position == Position::xy(3, 0)));
  take(world.set("town", {"e", Position::xy(-3, 4)}));
  BOOST_TEST(take(world.query({"town"})).entities.empty());
  const presence::Trail trail = take(world.trail({"town", "e"}));
  BOOST_TEST((trail.points.size() == 1 && trail.points[0].position == Position::xy(3, 0)));
  BOOST_TEST((trail.accuracy == 50 && trail.points[0].until != 0));
}

BOOST_AUTO_TEST_CASE(a_prediction_is_marked_until_a_real_update_replaces_it) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  Presence world(*ada);
  BOOST_TEST(!world.predict("yard", {{"r1", Position::xy(1, 1)}}, {.confidence = 0.5}));
  take(world.predict("yard", {{"r1", Position::xy(1, 1)}}, {0.5, std::chrono::hours(1)}));
  BOOST_TEST(take(world.query({"yard"})).entities.at(0).predicted.value().confidence == 0.5);
  take(world.set("yard", {"r1", Position::xy(2, 2)}));
  BOOST_TEST(!take(world.query({"yard"})).entities.at(0).predicted);
}

BOOST_AUTO_TEST_CASE(unix_seconds_are_refused_and_failed_privacy_blocks_updates) {
  constexpr std::int64_t kSeconds = 1'800'000'000;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  Presence world(*ada);
  BOOST_TEST(!world.query({.space = "town", .since = kSeconds}));
  const presence::Move move{"e", Position::xy(1, 2)};
  BOOST_TEST(!world.set("town", move,
                        {.privacy = presence::Privacy{.rules = {{.during = {{0, kSeconds}}}}}}));
  BOOST_TEST(!world.set("town", move));
  take(world.set("town", move, {.privacy = presence::Privacy{}}));
  take(world.set("town", move));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
