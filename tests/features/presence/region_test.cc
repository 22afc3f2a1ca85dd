#include "features/presence/region.h"

#include <algorithm>
#include <string>
#include <tuple>

#include <boost/test/unit_test.hpp>

#include "features/presence/geometry.h"
#include "tests/features/presence/random_positions.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(region_test)

BOOST_AUTO_TEST_CASE(regions_overlap_only_if_their_interiors_do) {
  const std::tuple<std::string, std::string, bool> cases[] = {
      {"circle:0,0,3", "circle:3,4,2", false},
      {"circle:0,0,3", "circle:3,4,2.01", true},
      {"circle:0,0,5", "box:3,4,9,9", false},
      {"circle:0,0,5.01", "box:3,4,9,9", true},
      {"box:0,0,1,1", "box:1,0,2,1", false},
      {"box:0,4,9,5", "box:4,0,5,9", true},
      {"box:0,0,0,1,1,1", "box:0,0,2,1,1,3", false},
      {"wgs84-box:0,170,10,-170", "wgs84-box:5,-175,6,-160", true},
      {"wgs84-box:0,170,10,-170", "wgs84-box:0,-170,10,170", false},
      {"wgs84-box:0,-180,10,180", "wgs84-box:5,1,6,2", true},
      {"wgs84-circle:89.999,0,112", "wgs84-circle:89.999,180,112", true},
      {"wgs84-circle:89.999,0,111", "wgs84-circle:89.999,180,111", false},
      {"wgs84-circle:0,179.999,223", "wgs84-box:-1,-179.999,1,-179", true},
      {"wgs84-circle:0,179.999,222", "wgs84-box:-1,-179.999,1,-179", false},
      {"wgs84-circle:0,0,1", "circle:50,50,1", true},
  };
  for (const auto& [a, b, expected] : cases) {
    BOOST_TEST((parse_region("~region/s/" + a) && parse_region("~region/s/" + b)));
    BOOST_TEST(regions_overlap("~region/s/" + a, "~region/s/" + b) == expected, a << " and " << b);
    BOOST_TEST(!regions_overlap("~region/s/" + a, "~region/t/" + b));
  }
}

BOOST_AUTO_TEST_CASE(no_point_of_a_box_is_nearer_than_the_box) {
  Prng random(4);
  for (int i = 0; i < 200; ++i) {
    Box box{random_position(random, System::kWgs84), random_position(random, System::kWgs84)};
    if (box.low.coordinates[0] > box.high.coordinates[0]) std::swap(box.low, box.high);
    const Position from = random_position(random, System::kWgs84);
    const double nearest = distance_to_box(box, from);
    BOOST_REQUIRE_EQUAL(nearest == 0, contains(box, from));
    for (int sample = 0; sample < 50; ++sample) {
      Position edge = sample % 2 == 0 ? box.low : box.high;
      edge.coordinates[0] = uniform(random, box.low.coordinates[0], box.high.coordinates[0]);
      BOOST_REQUIRE_LE(nearest, reference_distance(from, edge) + 1e-3);
    }
  }
}

BOOST_AUTO_TEST_CASE(malformed_regions_are_rejected) {
  for (const std::string name :
       {"", "circle:0,0,1", "/circle:0,0,1", "s/", "s/*", "a/b/circle:0,0,1",
        "s/circle:", "s/circle:0,0", "s/circle:0,0,0", "s/circle:0,0,-1", "s/circle:nan,0,1",
        "s/circle:0,0,1,", "s/box:0,0,1", "s/box:0,1,1,0", "s/box:0,0,0,1", "s/wgs84-circle:91,0,1",
        "s/wgs84-circle:0,0,0,1"})
    BOOST_TEST(!parse_region("~region/" + name), name);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
