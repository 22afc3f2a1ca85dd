// Safety R3. Runs each random script twice: with incremental answers, and with full ones.
// Everything that an application can see must be equal.
// The coordinator also compares each slice with a full evaluation (check_rounds).

#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "tests/sim/round_script.h"
#include "tests/tier.h"

namespace waggle::sim::incremental_rounds {

using round_script::Script;

BOOST_AUTO_TEST_CASE(incremental_answers_give_the_results_of_full_ones) {
  const std::uint64_t seeds = round_script::seeds_or(tier::pick(15, 60));
  std::size_t incremental_entries = 0;
  std::size_t full_entries = 0;
  std::uint64_t skipping_scripts = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    Script incremental(seed, {});
    Script full(seed, {.incremental = false});
    for (int step = 0; step < 40; ++step) {
      const std::string expected = full.step();
      const std::string found = incremental.step();
      BOOST_REQUIRE_MESSAGE(found == expected, "seed " << seed << ", step " << step << ":\n"
                                                       << found << "\nexpected:\n"
                                                       << expected);
    }
    incremental.verify_receipts();
    incremental_entries += incremental.entries_sent;
    full_entries += full.entries_sent;
    skipping_scripts += incremental.skipped_offers() ? 1 : 0;
  }
  BOOST_TEST(2 * incremental_entries < full_entries);
  BOOST_TEST(2 * skipping_scripts > seeds);
}

BOOST_AUTO_TEST_CASE(a_member_waits_longer_for_the_broadcast_of_a_large_round_before_it_pulls) {
  constexpr std::size_t kKeys = 200;
  Plan plan;
  plan.up = plan.down = plan.broadcast = {.latency_max = 1};
  bool asked_once = false;
  // An acknowledged heartbeat would also make the member pull.
  const auto drop_acks = [&](std::size_t /*sender*/, const MessagePtr& message) {
    return asked_once && holds_alternative<HeartbeatAck>(*message) ? nullptr : message;
  };
  SmallWorld world(plan, {.asks_application = true, .intercept = drop_acks});
  std::size_t settled = 0;
  world.on_delivery = [&](std::size_t device, const Delivery& delivery) {
    settled += holds_alternative<OfferSettled>(delivery) ? 1 : 0;
    const auto* const asked = get_if<StateRequested>(&delivery);
    if (asked == nullptr) return;
    asked_once = true;
    std::vector<OfferCommand> offers;
    for (std::size_t n = 0; device == 1 && n < kKeys; ++n)
      offers.push_back({{}, Key(fmt::format("k/{}", n)), Register{ContentType::kJson, "1"}});
    if (device == 1) world.network().cut(device, Leg::kBroadcast, true);
    world.post(device, StateReplyCommand{asked->round, std::move(offers)});
  };
  world.run_for(1'400);
  world.post(0, sync_command(RequestId(1), {}, {.timeout_millis = 1'000}));
  world.run_for(150);
  BOOST_TEST(world.coordinator().swarm(SwarmId("hive"))->live_keys() == kKeys);
  BOOST_TEST(settled == 0U);
  world.run_for(150);
  BOOST_TEST(settled == kKeys);
}

}  // namespace waggle::sim::incremental_rounds
