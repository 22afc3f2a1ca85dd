// Partial replicas through the public API.

#include <atomic>
#include <chrono>
#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/cpp/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_CASE(a_partial_replica_reads_only_what_it_subscribes_to) {
  const auto hive = serve();
  const auto writer = join(member(*hive, "writer"));
  AgentConfig config = member(*hive, "reader");
  config.subscriptions = {
      {.patterns = {"plan/*"}, .options = {.consistency = Consistency::kStrong}}};
  std::atomic<bool> expired = false;
  const auto reader = join(config, {.on_subscription_expired = [&](const std::string& name) {
                             expired = name == "map/*";
                           }});
  committed(writer->commit(WriteGroup().put("plan/a", "1").put("map/a", "2"), kPatience));
  BOOST_TEST(take(reader->get("plan/a")).exists);
  BOOST_TEST(!reader->get("map/a").has_value());

  BOOST_TEST(!reader->subscribe({.patterns = {"map/*"}, .options = {.priority = -1}}).has_value());
  take(reader->subscribe({.patterns = {"map/*"}}));
  take(reader->unsubscribe("plan/*"));
  BOOST_TEST(take(reader->status()).keys == 1U);
  BOOST_TEST(take(reader->subscriptions()).at(0).name == "map/*");

  take(
      reader->subscribe({.patterns = {"map/*"}, .options = {.ttl = std::chrono::milliseconds(1)}}));
  BOOST_TEST(eventually([&] { return expired.load(); }));
  BOOST_TEST(!reader->get("map/a").has_value());
}

}  // namespace waggle::test
