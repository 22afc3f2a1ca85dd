// Real-time play in virtual time, with each kind of authority.

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include <boost/test/unit_test.hpp>

#include "features/realtime/calls.h"
#include "protocol/calls/writes.h"
#include "tests/agent/commands.h"
#include "tests/features/realtime/counting_game.h"
#include "tests/sim/realtime_checker.h"
#include "tests/sim/world.h"

namespace waggle::sim {
namespace {

namespace rt = realtime;

// Agents 0 and 1 play. Agent 2 is the authority unless the coordinator is.
class RealtimeRun {
 public:
  static constexpr std::size_t kAgents = 3;
  static constexpr LinkRates kSlowLink{.latency_min = 50, .latency_max = 60};

  explicit RealtimeRun(bool embedded, std::uint64_t seed = 1, const LinkRates& link = kSlowLink)
      : world(plan_for(seed, link), false) {
    const auto game = std::make_shared<const rt::Simulation>(rt::counting_game({}));
    world.keep_what_is_heard();
    if (embedded)
      world.configure_coordinator([game](auto& options) { options.simulations["game"] = game; });
    world.start_coordinator();
    for (std::size_t agent = 0; agent < kAgents; ++agent) world.start_agent(agent);
    world.run_for(10'000);
    if (!embedded) claim(2);
    for (std::size_t agent = 0; agent < kAgents; ++agent) call(agent, rt::JoinCall{game});
    world.run_for(3'000);
  }

  void claim(std::size_t agent) {
    world.command(agent,
                  claim_command({}, ClaimVerb::kTake, rt::claim_pattern("game"), 4'000, 60'000));
  }
  RequestId call(std::size_t agent, decltype(rt::Call::what) what) {
    return world.command(agent, rt::command({"game", std::move(what)}));
  }
  RequestId input(std::size_t agent, const std::string& data, double view_tick = 0) {
    return call(
        agent,
        rt::Update{
            .kind = rt::UpdateKind::kInput, .key = "n", .data = data, .view_tick = view_tick});
  }

  template <typename T>
  const T* find(std::size_t agent, RequestId request) const {
    for (const Delivery& delivery : world.heard(agent))
      if (const auto* done = get_if<RealtimeDelivery>(&delivery); done && done->request == request)
        return std::get_if<T>(&done->response->what);
    return nullptr;
  }
  template <typename T = rt::Answer>
  T wait(std::size_t agent, RequestId request, std::int64_t millis = 400) {
    world.run_for(millis);
    const T* response = find<T>(agent, request);
    BOOST_REQUIRE(response != nullptr);
    return *response;
  }
  rt::View view(std::size_t agent) { return wait<rt::View>(agent, call(agent, rt::ViewCall{}), 1); }

  // Returns the state that every agent shows once the network is quiet.
  std::string converge() {
    world.heal();
    world.run_for(15'000);
    const auto snapshot = wait<rt::Snapshot>(0, call(0, rt::Update{rt::UpdateKind::kSnapshot}));
    for (std::size_t agent = 0; agent < kAgents; ++agent)
      BOOST_REQUIRE(shows(view(agent), snapshot));
    return states_of(snapshot)["n"];
  }

  World world;

 private:
  static Plan plan_for(std::uint64_t seed, const LinkRates& link) {
    Plan plan = Plan::calm(kAgents);
    plan.seed = seed;
    plan.through_codec = true;
    plan.up = plan.down = link;
    return plan;
  }
};

constexpr LinkRates kLossyGameLink{
    .lost = 50, .doubled = 80, .overtaken = 50, .late = 20, .latency_max = 40, .late_millis = 800};

BOOST_AUTO_TEST_SUITE(realtime_test)

BOOST_AUTO_TEST_CASE(inputs_apply_once_and_in_order_on_a_lossy_network) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    BOOST_TEST_INFO_SCOPE("seed " << seed);
    RealtimeRun run(seed % 2 == 0, seed, kLossyGameLink);
    std::vector<RequestId> requests;
    for (std::size_t i = 0; i < 200; ++i) {
      requests.push_back(run.input(i % 2, "+1"));
      run.world.run_for(run.world.random().between(0, 20));
    }
    BOOST_REQUIRE_EQUAL(run.converge(), "200");
    std::set<int> sums;
    int latest[2] = {};
    for (std::size_t i = 0; i < requests.size(); ++i) {
      const int sum = std::stoi(run.wait(i % 2, requests[i], 0).state.value());
      BOOST_REQUIRE(sums.insert(sum).second && sum > std::exchange(latest[i % 2], sum));
    }
  }
}

BOOST_AUTO_TEST_CASE(views_converge_after_crashes_and_partitions) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    BOOST_TEST_INFO_SCOPE("seed " << seed);
    RealtimeRun run(seed % 2 == 0, seed, kLossyGameLink);
    Prng random(seed);
    for (std::size_t i = 0; i < 200; ++i) {
      run.input(i % 2, "+1");
      if (random.chance(1, 80)) {
        run.world.stop_coordinator(false);
        run.world.start_coordinator();
      }
      if (random.chance(1, 15)) run.world.cut(i % 2, Leg::kDown, random.chance(1, 3));
      run.world.run_for(random.between(0, 150));
    }
    const std::string before = run.converge();
    if (seed % 2 != 0) {  // the lossy link may have cost the authority its claim
      run.claim(2);
      run.world.run_for(3'000);
    }
    run.input(0, "+1");
    BOOST_REQUIRE_EQUAL(std::stoi(run.converge()), std::stoi("0" + before) + 1);
  }
}

BOOST_AUTO_TEST_CASE(unacknowledged_inputs_are_replayed_on_a_correction) {
  for (const bool embedded : {true, false}) {
    RealtimeRun run(embedded);
    run.world.cut(0, Leg::kUp, true);
    const RequestId first = run.input(0, "+1");
    run.input(0, "+2");
    BOOST_TEST(run.view(0).predicted.at("n") == "3");
    BOOST_TEST(!run.wait(1, run.input(1, "+100")).compensation.corrected);
    BOOST_TEST(run.view(0).predicted.at("n") == "103");
    BOOST_TEST(run.converge() == "103");
    const rt::Answer answer = run.wait(0, first);
    BOOST_CHECK(answer.compensation.corrected && answer.compensation.predicted == "1" &&
                answer.state == "101");
  }
}

BOOST_AUTO_TEST_CASE(the_authority_rewinds_to_what_the_player_saw_and_no_further) {
  for (const bool embedded : {true, false}) {
    RealtimeRun run(embedded);
    std::map<RequestId, std::string> seen;
    for (int frame = 0; frame < 90; ++frame) {
      run.input(1, "+10");
      run.world.run_for(16);
      const rt::View view = run.view(0);
      if (frame >= 30) seen[run.input(0, "?n", view.tick)] = view.interpolated.at("n");
    }
    const rt::Compensation greedy = run.wait(0, run.input(0, "?n", 1)).compensation;
    BOOST_CHECK(greedy.latency.count() >= 100 && greedy.latency.count() <= 120);
    BOOST_CHECK(greedy.clamped && greedy.rewind.count() <= 120 + 100 + 50);
    for (const auto& [request, state] : seen) {
      const rt::Answer answer = run.wait(0, request, 0);
      BOOST_REQUIRE_EQUAL(answer.output, state);
      BOOST_REQUIRE(answer.state != state && !answer.compensation.clamped);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_refused_input_is_taken_out_of_the_prediction) {
  RealtimeRun run(true);
  run.world.cut(0, Leg::kUp, true);
  const RequestId late = run.input(0, "+1");
  run.world.run_for(2'100);
  run.world.cut(0, Leg::kUp, false);
  BOOST_CHECK(run.wait(0, late, 1'000).code == StatusCode::kStale);
  BOOST_TEST(run.view(0).predicted.empty());
}

BOOST_AUTO_TEST_CASE(play_continues_while_disks_are_stalled) {
  for (const bool embedded : {true, false}) {
    RealtimeRun run(embedded);
    const WriteCommand write{{}, {Entry{Key("k"), {}, PutOp{ContentType::kText, "v"}, {}}}};
    Machine* const stalled[] = {&run.world.coordinator_machine(), &run.world.machine(0)};
    for (Machine* machine : stalled) machine->habits().latency_max = 1'000'000'000;
    run.world.command(0, write);
    run.world.command(1, write);
    run.world.run_for(200);
    for (Machine* machine : stalled) BOOST_REQUIRE(machine->host().waiting_for_journal());
    BOOST_CHECK(run.wait(0, run.input(0, "+7")).ok());
    BOOST_TEST(run.view(1).predicted.at("n") == "7");
    for (Machine* machine : stalled) BOOST_CHECK(machine->host().waiting_for_journal());
  }
}

BOOST_AUTO_TEST_CASE(the_next_claim_holder_takes_over_and_the_old_one_is_fenced) {
  RealtimeRun run(false);
  run.claim(1);
  BOOST_CHECK(run.wait(0, run.input(0, "+1")).ok());
  run.world.cut(2, Leg::kUp, true);
  BOOST_CHECK(run.wait(0, run.input(0, "+10"), 6'000).code == StatusCode::kUnavailable);
  run.world.cut(2, Leg::kUp, false);
  BOOST_CHECK(run.wait(0, run.input(0, "+100")).ok());
  BOOST_TEST(run.converge() == "101");
}

BOOST_AUTO_TEST_CASE(a_category_expires_only_after_everyone_has_left) {
  RealtimeRun run(true);
  BOOST_CHECK(run.wait(0, run.input(0, "+1")).ok());
  run.call(0, rt::LeaveCall{});
  run.call(1, rt::LeaveCall{});
  run.world.run_for(310'000);
  BOOST_CHECK(run.wait(0, run.input(0, "+1")).state == "2");
  run.call(2, rt::LeaveCall{});
  run.world.run_for(310'000);
  BOOST_CHECK(run.wait(0, run.input(0, "+1")).state == "1");
}

BOOST_AUTO_TEST_CASE(a_predicted_state_expires_at_a_reader_that_gets_no_frames) {
  RealtimeRun run(true);
  const auto call = [&](std::size_t agent, decltype(rt::Call::what) what) {
    return run.world.command(agent, rt::command({"plain", std::move(what)}));
  };
  const auto view = [&](std::size_t agent) {
    return run.wait<rt::View>(agent, call(agent, rt::ViewCall{}), 1);
  };
  const auto last_change = [&] {
    const auto& heard = run.world.heard(1);
    const auto found = std::find_if(heard.rbegin(), heard.rend(), response_as<rt::Change>);
    return *response_as<rt::Change>(*found);
  };
  call(0, rt::JoinCall{});
  call(1, rt::JoinCall{});
  BOOST_REQUIRE(run.wait(0, call(0, rt::Update{.key = "a", .data = "1"})).ok());
  for (const char* key : {"a", "b"})
    call(0,
         rt::Update{.key = key, .data = "2", .predicted = rt::Predicted{0.5, rt::Duration(2'000)}});
  BOOST_TEST(view(0).marks.size() == 2U, "the sender sees them before they are answered");
  run.world.run_for(500);
  const rt::View guessed = view(1);
  BOOST_CHECK(guessed.predicted.at("a") == "2" && guessed.interpolated == guessed.predicted);
  const auto left = guessed.marks.at("b").expires_in.count();
  BOOST_CHECK(left > 1'400 && left < 1'700);
  BOOST_CHECK(last_change().entities.back()->predicted.value().confidence == 0.5);

  run.world.cut(1, Leg::kDown, true);
  run.world.run_for(1'800);
  const rt::Change expired = last_change();
  BOOST_CHECK(expired.entities.at(0)->state == "1" && !expired.entities.at(0)->predicted);
  BOOST_CHECK(expired.removed == std::vector<std::string>{"b"});
  BOOST_CHECK(view(1).marks.empty() && view(1).predicted.size() == 1);
  const auto snapshot = run.wait<rt::Snapshot>(0, call(0, rt::Update{rt::UpdateKind::kSnapshot}));
  BOOST_CHECK(shows(view(0), snapshot) && snapshot.entities.size() == 1);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::sim
