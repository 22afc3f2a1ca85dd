// Each checker of the simulator catches the bug that was planted for it, and accepts correct runs.

#include <algorithm>
#include <string>
#include <string_view>

#include <boost/test/unit_test.hpp>

#include "protocol/keys/tree_keys.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/random_world.h"
#include "tests/sim/stamp_truth.h"
#include "tests/sim/world.h"

namespace waggle::sim {
namespace {

constexpr std::uint64_t kSeeds = 1'000;

// The first seed in which the checker that is meant finds the bug; 0: none does.
std::uint64_t caught_by(const PlantedBug& bug) {
  const auto is_it = [&](const Finding& finding) {
    return finding.checker == bug.checker.text() &&
           finding.text.find(bug.says) != std::string::npos;
  };
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    RunOptions options;
    options.wanted = is_it;
    options.saboteur = bug.make();
    const RunResult result = run_world(Plan::drawn(seed), std::move(options));
    if (std::any_of(result.findings.begin(), result.findings.end(), is_it)) return seed;
  }
  return 0;
}

}  // namespace

BOOST_AUTO_TEST_CASE(every_planted_bug_is_caught_by_its_checker, *boost::unit_test::label("long")) {
  for (const PlantedBug& bug : planted_bugs()) {
    const std::uint64_t seed = caught_by(bug);
    BOOST_TEST(seed != 0u, "not caught by '" << bug.checker.text() << "': " << bug.name);
    if (seed != 0)
      BOOST_TEST_MESSAGE(bug.checker.text() << " caught in seed " << seed << ": " << bug.name);
  }
}

BOOST_AUTO_TEST_CASE(every_checker_has_a_planted_bug) {
  for (const std::string_view checker : kCheckers)
    BOOST_TEST(std::any_of(planted_bugs().begin(), planted_bugs().end(),
                           [&](const PlantedBug& bug) { return bug.checker.text() == checker; }),
               checker << " has none");
}

BOOST_AUTO_TEST_CASE(only_a_renewal_may_keep_a_timestamp_from_before_the_clock_went_back) {
  StampTruth stamps;
  const auto accepts = [&](const Record& record, const Record* before) {
    bool accepted = true;
    stamps.take("k", Key("k"), record, before, [&](const auto&...) { accepted = false; });
    return accepted;
  };
  Record first;
  first.writer.agent = AgentId("a");
  first.commit_wall_millis = 9'000'000;
  first.hlc = HlcClock().tick(first.commit_wall_millis);
  BOOST_TEST(accepts(first, nullptr));

  Record renewed = first;
  renewed.commit_wall_millis = 1'000'000;
  BOOST_TEST(accepts(renewed, &first));

  Record changed = renewed;
  changed.content = content_hash(Value(Register{ContentType::kText, "other"}));
  BOOST_TEST(!accepts(changed, &renewed));
}

// Under a strong subscription every listing waits, so one made just before a hard delete shows the
// tree after it.
BOOST_AUTO_TEST_CASE(a_hard_delete_that_overtakes_a_listing_is_not_reported_as_a_lost_node) {
  Plan plan = Plan::calm(1);
  plan.partial = plan.trees = true;
  plan.chaos_millis = 120'000;
  World world(plan, false);
  add_applications(world);
  world.start_coordinator();
  world.start_agent(0);
  SubscriptionCommand subscribe;
  subscribe.verb = SubscriptionCommand::Verb::kSubscribe;
  subscribe.subscription = {"tree", {"~tree/t/*"}, {}};
  subscribe.subscription.options.consistency = ConsistencyLevel::kStrong;
  (void)world.command(0, subscribe);
  world.run_for(plan.chaos_millis);
  (void)heal_and_check(world, [] { return false; });

  BOOST_TEST(std::ranges::any_of(world.truth().history->records(), [](const auto& one) {
    const auto parts = tree::parse_key(one.first);
    return parts && parts->field == tree::Field::kPlace && !one.second->live();
  }));
  for (const Finding& finding : world.story().findings()) BOOST_ERROR(finding.text);
}

BOOST_AUTO_TEST_CASE(one_seed_makes_one_run) {
  for (const std::uint64_t seed : {3u, 7u, 20u}) {
    const RunResult once = run_world(Plan::drawn(seed), {});
    const RunResult twice = run_world(Plan::drawn(seed), {});
    BOOST_TEST(once.fingerprint == twice.fingerprint);
    BOOST_TEST(once.deeds == twice.deeds);
  }
}

BOOST_AUTO_TEST_CASE(another_seed_makes_another_run) {
  BOOST_TEST(run_world(Plan::drawn(1), {}).fingerprint !=
             run_world(Plan::drawn(2), {}).fingerprint);
}

}  // namespace waggle::sim
