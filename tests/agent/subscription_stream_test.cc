// The polls of one subscription.

#include "agent/following/subscription_stream.h"

#include <boost/test/unit_test.hpp>

namespace waggle {

BOOST_AUTO_TEST_SUITE(subscription_polls)

BOOST_AUTO_TEST_CASE(a_poll_over_the_rate_limit_is_a_retry_only_if_it_was_one_before) {
  SubscriptionStream stream({"all", {"*"}}, std::nullopt);
  stream.open(1, true);
  RequestId number;
  const auto polls_as_retry = [&](Instant now) {
    number = number.next();
    return stream.next_poll(number, {now, Millis{2'000}}).value().retry;
  };
  BOOST_TEST(!polls_as_retry(Instant{0}));
  stream.retry_at(number, Instant{100});
  BOOST_TEST(!polls_as_retry(Instant{100}));
  BOOST_TEST(polls_as_retry(Instant{10'000}));  // no answer came
  stream.retry_at(number, Instant{10'100});
  BOOST_TEST(polls_as_retry(Instant{10'100}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
