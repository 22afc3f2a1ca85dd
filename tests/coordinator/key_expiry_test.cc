// A key's own time to live, and renewal by writes that change nothing.

#include <string>

#include <boost/test/unit_test.hpp>

#include "protocol/writes/time_to_live.h"
#include "tests/coordinator/write_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(key_expiry)

Entry expiring(const std::string& key, const std::string& millis) {
  return {Key(key), {}, PutOp{ContentType::kText, "v"}, {{kTtlMetadata, millis}}};
}

CoordinatorOptions with_three_second_policy() {
  CoordinatorOptions options = CoreBench::defaults();
  Policy policy;
  policy.prefix = "up/";
  policy.live_millis = 3'000;
  BOOST_REQUIRE(options.policies.add(policy));
  return options;
}

BOOST_AUTO_TEST_CASE(a_time_to_live_survives_a_restart_and_is_removed_by_a_plain_write) {
  WriteBench before;
  before.connect("a");
  before.write("a", expiring("short", "5000"));
  before.write("a", expiring("kept", "5000"));
  before.put("a", "kept");
  WriteBench after(CoreBench::defaults(), before.stored());
  after.wait_with(4'800, {});
  BOOST_TEST(after.exists("short"));
  after.wait_with(1'200, {});
  BOOST_TEST(!after.exists("short"));
  BOOST_TEST(after.exists("kept"));
}

BOOST_AUTO_TEST_CASE(a_write_can_shorten_the_policys_time_but_not_extend_it) {
  WriteBench bench(with_three_second_policy());
  bench.connect("a");
  bench.write("a", expiring("up/short", "1000"));
  bench.write("a", expiring("up/long", "60000"));
  bench.wait(2'000);
  BOOST_TEST(!bench.exists("up/short"));
  BOOST_TEST(bench.exists("up/long"));
  bench.wait(2'000);
  BOOST_TEST(!bench.exists("up/long"));
}

BOOST_AUTO_TEST_CASE(an_invalid_time_to_live_is_rejected) {
  WriteBench bench;
  bench.connect("a");
  for (const char* millis : {"", "0", "-1", "1s", "9223372036854775807", "99999999999999999999"})
    BOOST_TEST((bench.write("a", expiring("k", millis)).reason == Reason::kInvalid), millis);
  BOOST_TEST(bench.write("a", expiring("~task/t", "5")).text.contains("time to live"));
  BOOST_TEST(bench.head() == 0u);
}

BOOST_AUTO_TEST_CASE(a_write_that_changes_nothing_commits_only_to_renew_a_time_to_live) {
  WriteBench bench(with_three_second_policy());
  bench.connect("a");
  for (int second = 0; second < 8; ++second) {
    bench.write("a", {Key("up/n"), {}, IncrOp{0}, {}});
    bench.write("a", {Key("up/r"), ExpectUnchanged{}, PutOp{ContentType::kText, "v"}, {}});
    BOOST_TEST(bench.write("a", {Key("n"), {}, IncrOp{0}, {}}).changed == (second == 0));
    bench.wait(1'000);
    BOOST_TEST((bench.exists("up/n") && bench.exists("up/r")));
  }
  bench.wait(3'000);
  BOOST_TEST((!bench.exists("up/n") && !bench.exists("up/r")));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
