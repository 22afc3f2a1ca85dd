#include "runtime/io/polling/poll_set.h"

#include <boost/test/unit_test.hpp>

#include "runtime/io/polling/wake_fd.h"
#include "runtime/io/system_clock.h"

namespace waggle::poll_set_test {
namespace {

struct WakingSource final : PollSource {
  void attach(FdWatch* watch) override {
    if (watch != nullptr) watch->watch(wake.fd());
  }
  void spoke(int /*fd*/) override { ++reports; }
  bool has_work() override { return false; }

  WakeFd wake;
  int reports = 0;
};

BOOST_AUTO_TEST_SUITE(poll_set_test)

BOOST_AUTO_TEST_CASE(a_descriptor_that_stays_readable_is_reported_once_per_wake) {
  WakingSource source;
  PollSet poll_set(source);
  for (int wakes = 1; wakes <= 2; ++wakes) {
    source.wake.wake();
    for (int turn = 0; turn < 3; ++turn) poll_set.wait(monotonic_now());
    BOOST_TEST(source.reports == wakes);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::poll_set_test
