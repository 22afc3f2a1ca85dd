// Presence on a network that loses, repeats and reorders messages, with crashes and partitions.
// Once the network heals, watches and queries must both show the last update of every entity.

#include "protocol/calls/presence.h"

#include <map>
#include <optional>
#include <string>

#include <boost/test/unit_test.hpp>

#include "features/presence/calls.h"
#include "tests/sim/presence_checker.h"
#include "tests/sim/world.h"

namespace waggle::sim {
namespace {

using presence::EventKind;
using presence::Position;

class PresenceRun {
 public:
  explicit PresenceRun(std::uint64_t seed) : random_(seed), world_(lossy_plan(seed), false) {
    world_.keep_what_is_heard();
    world_.start_coordinator();
    for (std::size_t agent = 0; agent < kAgents; ++agent) world_.start_agent(agent);
    const DeliveryOptions deliveries[kAgents] = {
        {},
        {.consistency = ConsistencyLevel::kSpatial},
        {.min_interval = Millis{300}, .bytes_per_second = 800}};
    for (std::size_t agent = 0; agent < kAgents; ++agent) {
      for (const std::string around : {"", "e0"}) {
        const auto watch =
            presence::make_call(presence::WatchCall{"w" + around, area(around), deliveries[agent]});
        for (int attempt = 0; !ask(agent, watch); ++attempt) BOOST_REQUIRE(attempt < 20);
      }
    }
  }

  void step() {
    const std::uint64_t entity = random_.below(12);
    const std::string name = "e" + std::to_string(entity);
    const auto coordinate = [&] { return static_cast<double>(random_.between(-12, 12)); };
    presence::SetCall set{
        "yard", {{{name, {presence::System::kCartesian2, {coordinate(), coordinate(), 0}}}}}};
    set.settings = settings_for(name, entity >= 8);
    const bool remove = random_.chance(1, 6);
    if (!remove && random_.chance(1, 3))
      set.prediction = presence::Prediction{
          0.5,
          random_.chance(1, 2) ? kLongPrediction : presence::Duration(random_.between(1, 3'000))};
    const auto call = remove ? presence::make_call(presence::RemoveCall{"yard", {name}})
                             : presence::make_call(set);
    const std::size_t agent = entity % kAgents;
    updates_[agent][world_.command(agent, PresenceCommand{{}, call})] = {
        name, remove ? Position() : set.updates[0].move.position, set.prediction};
    if (random_.chance(1, 60)) {
      world_.stop_coordinator(false);
      world_.start_coordinator();
    }
    if (random_.chance(1, 15)) world_.cut(agent, Leg::kDown, random_.chance(1, 3));
    if (random_.chance(1, 2)) world_.run_for(random_.between(1, 400));
  }

  // Returns the number of entities in the watched areas.
  std::size_t heal_and_compare() {
    world_.heal();
    world_.run_for(45'000);
    const Positions truth = last_updates();
    std::size_t compared = 0;
    for (std::size_t agent = 0; agent < kAgents; ++agent) {
      const Positions visible = visible_to(truth, [&](const std::string& entity) {
        return std::stoul(entity.substr(1)) % kAgents == agent;
      });
      BOOST_REQUIRE(query(agent, {"yard"}) == visible);
      for (const std::string around : {"", "e0"}) {
        const Positions expected = within_area(visible, around);
        compared += expected.size();
        BOOST_REQUIRE(replay_events(agent, "w" + around) == expected);
        BOOST_REQUIRE(query(agent, area(around)) == expected);
      }
    }
    return compared;
  }

 private:
  static constexpr std::size_t kAgents = 3;

  struct Change {
    std::string entity;
    Position position;  // empty: removed
    std::optional<presence::Prediction> prediction;
  };

  static Plan lossy_plan(std::uint64_t seed) {
    Plan plan = Plan::calm(kAgents);
    plan.seed = seed;
    plan.up = plan.down = {
        .lost = 120, .doubled = 80, .overtaken = 100, .late = 30, .late_millis = 2'000};
    return plan;
  }

  // Null if the call failed or is still pending.
  std::shared_ptr<const presence::Response> ask(std::size_t agent, const presence::CallPtr& call) {
    const RequestId request = world_.command(agent, PresenceCommand{{}, call});
    world_.run_for(1'000);
    for (const Delivery& delivery : world_.heard(agent))
      if (const auto* done = get_if<PresenceDelivery>(&delivery); done && done->request == request)
        return done->response;
    return nullptr;
  }

  Positions query(std::size_t agent, const presence::Selector& selector) {
    Positions found;
    if (const auto response = ask(agent, presence::make_call(presence::QueryCall{selector})))
      for (const presence::Sighting& seen : response->matches.entities)
        found[seen.entity] = seen.position;
    return found;
  }

  // Every call takes effect, except those reported as not sent. Short predictions have expired.
  Positions last_updates() {
    Positions truth;
    Positions real;
    for (std::size_t agent = 0; agent < kAgents; ++agent) {
      for (const Delivery& delivery : world_.heard(agent))
        if (const auto* failure = get_if<CommandFailed>(&delivery);
            failure && failure->error.code == Code::kUnavailable)
          updates_[agent].erase(failure->request);
      for (const auto& [request, change] : updates_[agent]) {
        if (!change.prediction) real[change.entity] = change.position;
        const bool lasts = change.prediction && change.prediction->predicted_for == kLongPrediction;
        truth[change.entity] = lasts ? change.position : real[change.entity];
      }
    }
    std::erase_if(truth, [](const auto& entry) { return !entry.second; });
    return truth;
  }

  Positions replay_events(std::size_t agent, const std::string& watch) const {
    Positions view;
    for (const Delivery& delivery : world_.heard(agent)) {
      const auto* batch = get_if<PresenceDelivery>(&delivery);
      if (batch == nullptr) continue;
      for (const presence::WatchEvent& event : batch->response->events) {
        BOOST_REQUIRE_MESSAGE(event.kind <= EventKind::kReady, event.text);
        if (event.watch == watch) BOOST_REQUIRE(replay_event(event, view));
      }
    }
    return view;
  }

  Prng random_;
  World world_;
  std::map<RequestId, Change> updates_[kAgents];
};

BOOST_AUTO_TEST_SUITE(presence_test)

BOOST_AUTO_TEST_CASE(watches_and_queries_converge_after_loss_crashes_and_partitions) {
  std::size_t compared = 0;
  for (std::uint64_t seed = 1; seed <= 25; ++seed) {
    BOOST_TEST_CONTEXT("seed " << seed) {
      PresenceRun run(seed);
      for (int step = 0; step < 200; ++step) run.step();
      compared += run.heal_and_compare();
    }
  }
  BOOST_TEST(compared > 200U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::sim
