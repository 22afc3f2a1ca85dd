#include <boost/test/unit_test.hpp>

#include "tests/features/presence/test_space.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(prediction_test)

BOOST_AUTO_TEST_CASE(the_last_real_state_returns_when_the_last_prediction_expires) {
  TestSpace tested;
  tested.set("e", Position::xy(1, 0));
  tested.wait(10);
  tested.predict("e", Position::xy(2, 0), {0.9, Duration(500)});
  tested.predict("e", Position::xy(3, 0), {0.5, Duration(100), "busy"});
  tested.wait(99);
  const Sighting guess = tested.query().entities.at(0);
  BOOST_TEST((guess.position == Position::xy(3, 0) && guess.details->status == "busy"));
  BOOST_TEST(
      (guess.predicted.value().confidence == 0.5 && guess.predicted->expires_in == Duration(1)));
  BOOST_TEST(tested.names({.min_confidence = 0.6}) == "");
  tested.wait(1);
  const Sighting real = tested.query().entities.at(0);
  BOOST_TEST((real.position == Position::xy(1, 0) && real.velocity == Vector{1, 0, 0}));
  BOOST_TEST(
      (!real.predicted && real.details->status == "active" && real.details->confidence == 1));
  BOOST_TEST(real.updated == TestSpace::kStart);
}

BOOST_AUTO_TEST_CASE(a_real_update_replaces_a_prediction_even_without_a_position) {
  TestSpace tested;
  tested.set("e", Position::xy(1, 0));
  tested.predict("e", Position::xy(2, 0), {1, Duration(100)});
  tested.set("e", {}, {.status = "away"});
  for (const int millis : {0, 200}) {
    tested.wait(millis);
    const Sighting seen = tested.query().entities.at(0);
    BOOST_TEST((!seen.predicted && seen.position == Position::xy(1, 0)));
  }
}

BOOST_AUTO_TEST_CASE(an_entity_goes_with_its_prediction_if_no_real_state_is_left) {
  const Settings mortal{.ttl = Duration(100)};
  TestSpace tested;
  tested.set("a", Position::xy(1, 0), mortal);
  tested.set("b", Position::xy(1, 0), mortal);
  tested.wait(50);
  tested.predict("a", Position::xy(2, 0), {1, Duration(20)}, mortal);
  tested.predict("b", Position::xy(2, 0), {1, Duration(900)}, mortal);
  tested.predict("c", Position::xy(2, 0), {1, Duration(20)});
  tested.wait(20);
  BOOST_TEST(tested.names() == "ab");
  tested.wait(30);
  BOOST_TEST(tested.names() == "b");
  tested.wait(50);
  BOOST_TEST(tested.space.size() == 0U);
}

BOOST_AUTO_TEST_CASE(privacy_covers_a_prediction_and_the_state_that_returns) {
  const Settings cloaked{.privacy = Privacy{.cloak = 100}};
  TestSpace tested;
  tested.set("a", Position::xy(99, 50), cloaked);
  tested.set("a", Position::xy(101, 50), cloaked);
  tested.set("b", Position::xy(1, 1));
  for (const char* name : {"a", "b"})
    tested.predict(name, Position::xy(901, 1), {1, Duration(10)}, cloaked);
  BOOST_TEST(tested.names({.at = Position::xy(950, 50), .radius = 0}) == "ab");
  tested.wait(10);
  BOOST_TEST(tested.names({.at = Position::xy(50, 50), .radius = 0}) == "ab");
}

BOOST_AUTO_TEST_CASE(a_predicted_status_can_hide_an_entity_but_not_disclose_it) {
  for (const ContextRule& rule :
       {ContextRule{.statuses = {"away"}},
        ContextRule{.effect = RuleEffect::kAllow, .statuses = {"busy"}}}) {
    TestSpace tested;
    for (const std::string real : {"away", "busy"}) {
      for (const std::string guess : {"away", "busy"}) {
        const Settings settings{.status = real, .privacy = Privacy{.rules = {rule}}};
        tested.set("e", Position::xy(1, 0), settings);
        tested.predict("e", {}, {1, Duration(10), guess}, settings);
        BOOST_TEST(tested.names() == (real == "busy" && guess == "busy" ? "e" : ""));
      }
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
