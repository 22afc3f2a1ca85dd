#include "protocol/storage/revision_bump.h"

#include <cstdint>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

constexpr std::int64_t kBumpTime = 1'800'000'000'000;

SwarmRow bumped(SwarmRow swarm, std::int64_t wall_millis) {
  StoreRow store;
  std::vector<SwarmRow> swarms = {std::move(swarm)};
  bump_revisions(store, swarms, wall_millis);
  return swarms.front();
}

BOOST_AUTO_TEST_SUITE(revision_bump)

BOOST_AUTO_TEST_CASE(a_second_restore_passes_what_the_first_one_issued) {
  const SwarmRow first = bumped({}, kBumpTime);
  const SwarmRow second = bumped({}, kBumpTime + 1'000);
  BOOST_TEST(second.head.value() >= first.head.value() + 1'000'000);
  BOOST_TEST(second.last_token.value() >= first.last_token.value() + 1'000'000);
  BOOST_TEST(second.last_conflict.value() >= first.last_conflict.value() + 1'000);
}

BOOST_AUTO_TEST_CASE(a_wrong_clock_still_gives_higher_numbers_below_2_to_the_53) {
  const SwarmRow before = bumped({}, kBumpTime);
  for (const std::int64_t wall : {std::int64_t{-1}, std::int64_t{0}, kBumpTime - 1, INT64_MAX}) {
    const SwarmRow after = bumped(before, wall);
    BOOST_TEST(after.head.value() >= before.head.value() + kMinRevisionBump);
    BOOST_TEST(after.head.value() < std::uint64_t{1} << 53);
    BOOST_TEST(after.last_conflict.value() > before.last_conflict.value());
  }
}

BOOST_AUTO_TEST_CASE(only_revisions_between_the_old_head_and_the_base_were_skipped) {
  StoreRow store;
  SwarmRow swarm;
  swarm.lineage = {{Epoch(1), Revision(5)}};
  BOOST_TEST(!was_skipped(store, swarm, Revision(6)));
  store.revision_base = Revision(100);
  BOOST_TEST(!was_skipped(store, swarm, Revision(5)));
  BOOST_TEST(was_skipped(store, swarm, Revision(6)));
  BOOST_TEST(!was_skipped(store, swarm, Revision(100)));
}

BOOST_AUTO_TEST_CASE(a_lineage_shows_what_the_first_bump_skipped) {
  const Revision first = bumped({}, kBumpTime).head;
  const Revision second = bumped({}, kBumpTime + 1).head;
  const Lineage ended = {{Epoch(1), Revision(5)}, {Epoch(2), Revision(9)}, {Epoch(3), first}};
  for (const Revision kept : {Revision(), Revision(5), Revision(6), Revision(9), first, second})
    BOOST_TEST(!was_skipped(ended, second, second, kept));
  BOOST_TEST(was_skipped(ended, second, second, Revision(10)));
  BOOST_TEST(was_skipped(Lineage(), first, first, Revision(1)));
  BOOST_TEST(!was_skipped(Lineage(), Revision(), Revision(5 * kMinRevisionBump), Revision(1)));
}

BOOST_AUTO_TEST_CASE(a_lineage_with_first_revisions_shows_what_each_bump_skipped) {
  const Lineage ended = {{Epoch(1), Revision(5)}, {Epoch(2), Revision(120), Revision(100)}};
  const auto skipped = [&](std::uint64_t revision) {
    return was_skipped(ended, Revision(200), Revision(210), Revision(revision));
  };
  for (const std::uint64_t kept : {5, 100, 120, 200, 210}) BOOST_TEST(!skipped(kept));
  for (const std::uint64_t lost : {6, 99, 121, 199}) BOOST_TEST(skipped(lost));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
