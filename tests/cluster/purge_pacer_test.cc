#include "cluster/purge_pacer.h"

#include <boost/test/unit_test.hpp>

namespace waggle::cluster {
namespace {

BOOST_AUTO_TEST_SUITE(purge_pacer_test)

// The checkpoints in an hour with one purge each second.
int checkpoints_per_hour(std::int64_t shard_bytes) {
  PurgePacer pacer;
  int count = 0;
  for (Instant now{0}; now < Instant{3'600'000}; now = now + Millis{1'000}) {
    if (!pacer.is_due(now)) continue;
    pacer.on_checkpoint(shard_bytes, now);
    ++count;
  }
  return count;
}

BOOST_AUTO_TEST_CASE(the_first_purge_is_due_at_once) {
  BOOST_TEST(PurgePacer().is_due(Instant{0}));
}

BOOST_AUTO_TEST_CASE(larger_shards_are_rewritten_less_often_but_within_ten_minutes) {
  BOOST_TEST(checkpoints_per_hour(1'000) == 360);
  BOOST_TEST(checkpoints_per_hour(35'000'000) == 26);
  BOOST_TEST(checkpoints_per_hour(10'000'000'000) == 6);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::cluster
