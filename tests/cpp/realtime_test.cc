// The real-time API over real sockets.

#include <atomic>

#include <boost/test/unit_test.hpp>
#include <waggle/realtime.h>

#include "ops/executor/client_executor.h"
#include "tests/cpp/scratch.h"
#include "tests/features/realtime/counting_game.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(realtime_test)

using realtime::counting_game;
using realtime::UpdateKind;

BOOST_AUTO_TEST_CASE(an_embedded_coordinator_applies_predicted_inputs) {
  std::atomic<int> confirmed = 0;
  std::atomic<bool> notified = false;
  const auto hive = serve({.simulations = {{"game", counting_game()}}});
  const auto ada = join(member(*hive, "ada"), {.on_realtime = [&](const realtime::Change& change) {
                          if (!change.entities.empty() && change.entities[0]->state == "20")
                            notified = true;
                        }});
  Realtime game(*ada, "game");
  BOOST_CHECK(game.view().error().code == StatusCode::kNotFound);
  take(game.join(counting_game()));
  for (int sum = 1; sum <= 20; ++sum) {
    take(game.input("n", "+1", [&](const auto& answer) {
      if (answer && answer->ok() && !answer->compensation.corrected) ++confirmed;
    }));
    BOOST_TEST(take(game.view()).predicted.at("n") == std::to_string(sum));
  }
  BOOST_CHECK(eventually([&] { return confirmed == 20 && notified; }));
  BOOST_TEST(
      take(unchecked(game.apply({UpdateKind::kInput, "n", "nonsense"}))).text.contains("threw"));
  BOOST_CHECK(take(unchecked(game.apply({UpdateKind::kSet, "n", "99"}))).code ==
              StatusCode::kDenied);
  BOOST_TEST(!game.apply({UpdateKind::kSet, "n", "99"}));
  BOOST_TEST(take(game.snapshot()).entities.at(0).state == "20");
  take(game.leave());
}

BOOST_AUTO_TEST_CASE(the_claim_holder_runs_inputs_from_the_operation_table) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  take(ada->claim(realtime::claim_pattern("game")));
  take(Realtime(*ada, "game").join(counting_game()));
  const cli::ClientOptions options{hive->endpoint(), "bees", kPatience.count()};
  const auto client = take(cli::connect_client(options));
  cli::ClientExecutor executor(*client, options);
  const cli::Request input = take(cli::make_request(
      take(parse_json(R"({"op":"realtime_input","category":"game","key":"n","value":4})"))));
  for (const std::string sum : {"4", "8"})
    BOOST_TEST(cli::Arguments(take(executor.execute(input)).body).text("value") == sum);
  take(ada->release_claim(realtime::claim_pattern("game")));
  BOOST_CHECK(take(executor.execute(input)).code == Code::kUnavailable);
}

BOOST_AUTO_TEST_CASE(a_predicted_state_is_marked_until_an_authority_takes_over) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  Realtime game(*ada, "game");
  const realtime::Update guess{
      .key = "n", .data = "5", .predicted = realtime::Predicted{0.8, std::chrono::minutes(5)}};
  BOOST_CHECK(take(game.apply(guess)).predicted == guess.predicted);
  take(game.join(counting_game()));
  BOOST_TEST(take(game.view()).marks.at("n").confidence == 0.8);
  BOOST_CHECK(take(game.snapshot()).entities.at(0).predicted.has_value());

  take(ada->claim(realtime::claim_pattern("game")));
  BOOST_CHECK(take(unchecked(game.apply(guess))).code == StatusCode::kDenied);
  BOOST_TEST(take(game.snapshot()).entities.empty());
}

BOOST_AUTO_TEST_CASE(invalid_simulations_are_refused) {
  BOOST_CHECK(!StateSynchronizer::open({.simulations = {{"game", realtime::Simulation{}}}}));
  BOOST_CHECK(!StateSynchronizer::open({.simulations = {{"a/b", counting_game()}}}));
  BOOST_CHECK(!StateSynchronizer::open(
      {.simulations = {{"game", counting_game({.max_rewind = std::chrono::hours(1)})}}}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
