// Writes by tasks and proposals obey the same quotas and policies as direct writes.

#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/write_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(attached_writes)

CoordinatorOptions with_one_key_each() {
  CoordinatorOptions options = CoreBench::defaults();
  options.limits.keys = 1;
  Policy policy;
  policy.prefix = "first/";
  policy.strategy = Strategy::kFww;
  BOOST_REQUIRE(options.policies.add(policy));
  return options;
}

std::string writing(const std::string& fields, const std::string& key) {
  return "{" + fields + R"(,"writes":[{"key":")" + key + R"(","value":1}]})";
}

Outcome finish_task_writing(WriteBench& bench, const std::string& id, const std::string& key) {
  const std::string task = "~task/" + id;
  bench.put_json("a", task, R"({"title":"t"})");
  return bench.put_json("a", task, writing(R"("state":"done")", key), bench.take("a", task).token);
}

BOOST_AUTO_TEST_CASE(a_tasks_keys_count_against_its_worker_across_restarts) {
  WriteBench bench(with_one_key_each());
  bench.connect("a");
  BOOST_TEST(finish_task_writing(bench, "one", "x").changed);
  BOOST_TEST((finish_task_writing(bench, "two", "y").reason == Reason::kTooMany));
  BOOST_TEST(bench.held("~task/two").has_value());
  BOOST_TEST(finish_task_writing(bench, "three", "x").changed);
  WriteBench restarted(with_one_key_each(), bench.stored());
  restarted.connect("a");
  BOOST_TEST((restarted.put_json("a", "y", "1").reason == Reason::kTooMany));
}

BOOST_AUTO_TEST_CASE(a_proposals_quota_is_checked_when_it_opens_and_when_it_is_approved) {
  WriteBench bench(with_one_key_each());
  bench.connect("a");
  const auto propose = [&](const std::string& key) {
    return bench.put_json("a", "~proposal/" + key,
                          writing(R"("title":"t","electorate":["a"])", key));
  };
  BOOST_TEST(propose("x").changed);
  BOOST_TEST(propose("y").changed);
  BOOST_TEST(bench.put_json("a", "~vote/x/a", R"("for")").changed);
  BOOST_TEST(bench.put_json("a", "~vote/y/a", R"("for")").changed);
  BOOST_TEST(bench.exists("x"));
  BOOST_TEST(!bench.exists("y"));
  BOOST_TEST((propose("z").reason == Reason::kTooMany));
}

BOOST_AUTO_TEST_CASE(a_task_cannot_overwrite_a_first_write_wins_key) {
  WriteBench bench(with_one_key_each());
  bench.connect("a");
  bench.put("a", "first/k");
  BOOST_TEST((finish_task_writing(bench, "t", "first/k").code == Code::kConflict));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
