// Behavior that the end-to-end tests cannot reach quickly or on loopback.

#include <boost/test/unit_test.hpp>

#include "gateway/http/api/metrics_format.h"
#include "gateway/http/api/response_cache.h"
#include "gateway/http/transport/url.h"
#include "runtime/monitoring/health_checks.h"

namespace waggle::gateway::http {

BOOST_AUTO_TEST_CASE(only_loopback_addresses_count_as_loopback) {
  for (const char* address : {"127.0.0.1:0", "127.9.9.9:1", "[::1]:80", "LOCALHOST:65535"})
    BOOST_TEST(parse_listen_address(address).value().is_loopback(), address);
  for (const char* address : {"0.0.0.0:1", "[::]:1", "192.0.2.127:1"})
    BOOST_TEST(!parse_listen_address(address).value().is_loopback(), address);
  for (const char* address : {"", ":1", "::1:1", "[]:1", "127.example:1", "127.0.0.1:65536"})
    BOOST_TEST(!parse_listen_address(address), address);
}

BOOST_AUTO_TEST_CASE(stored_responses_leave_by_size_and_age_but_reservations_stay) {
  ResponseCache cache(25'000);
  const Instant start{0};
  BOOST_TEST(cache.reserve({9}, {}, start).has_value());
  for (const std::uint8_t key : {1, 2, 3}) {
    BOOST_TEST(cache.reserve({key}, {}, start).has_value());
    cache.store({key}, {.body = std::string(10'000, 'x')}, start);
  }
  BOOST_TEST(cache.reserve({1}, {}, start).has_value());
  BOOST_TEST(!cache.reserve({2}, {}, start));
  BOOST_TEST(cache.reserve({2}, {}, start + ResponseCache::kRetention).has_value());
  BOOST_TEST(!cache.reserve({9}, {}, start + ResponseCache::kRetention));
}

BOOST_AUTO_TEST_CASE(histogram_buckets_are_cumulative_and_include_their_bound) {
  DurationHistogram histogram;
  for (const int micros : {100, 101, 70'000'000}) histogram.observe(micros);
  MetricSet metrics;
  metrics.histogram("t", "Help.", histogram);
  const std::string text = prometheus_text(metrics);
  for (const char* line : {"{le=\"0.0001\"} 1\n", "{le=\"0.00025\"} 2\n", "{le=\"60\"} 2\n",
                           "{le=\"+Inf\"} 3\n", "t_sum 70.000201\n", "t_count 3\n"})
    BOOST_TEST(text.contains(line), line);
}

BOOST_AUTO_TEST_CASE(health_checks_fail_just_past_their_thresholds) {
  const auto status = [](const StatusCounters& counters) {
    return to_text(check_health(counters).at(0).status);
  };
  BOOST_TEST(status({{"commit_stalled_seconds", 10}}) == "ok");
  BOOST_TEST(status({{"commit_stalled_seconds", 11}}) == "critical");
  BOOST_TEST(status({{"recent_slow_commits", 0}, {"recent_commits", 0}}) == "ok");
  BOOST_TEST(status({{"recent_slow_commits", 5}, {"recent_commits", 100}}) == "ok");
  BOOST_TEST(status({{"recent_slow_commits", 6}, {"recent_commits", 100}}) == "warning");
  BOOST_TEST(status({{"disk_free_bytes", 20}, {"disk_reserve_bytes", 10}}) == "ok");
  BOOST_TEST(status({{"disk_free_bytes", 19}, {"disk_reserve_bytes", 10}}) == "warning");
  BOOST_TEST(check_health({{"disk_free_bytes", 0}}).empty());
}

}  // namespace waggle::gateway::http
