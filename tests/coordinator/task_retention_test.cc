// An ended task is kept for as long as an active task depends on it.

#include <string>

#include <boost/test/unit_test.hpp>

#include "features/tasks/limits.h"
#include "tests/coordinator/write_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(task_retention)

void complete(WriteBench& bench, const std::string& key) {
  BOOST_REQUIRE(
      bench.put_json("a", key, R"({"state":"done"})", bench.take("a", key).token).changed);
}

BOOST_AUTO_TEST_CASE(a_result_outlives_the_retention_limit_until_its_dependent_ends) {
  WriteBench before;
  before.connect("a");
  before.put_json("a", "~task/part", R"({"title":"t"})");
  complete(before, "~task/part");
  before.put_json("a", "~task/sum", R"({"title":"t","after":["part"]})");

  WriteBench bench(CoreBench::defaults(), before.stored());
  bench.checks = false;
  bench.wait(10'000);
  bench.connect("a");
  for (std::size_t i = 0; i <= limits::kTasksKept; ++i) {
    const std::string key = "~task/" + std::to_string(i);
    bench.put_json("a", key, R"({"title":"t"})");
    complete(bench, key);
  }
  BOOST_TEST(bench.exists("~task/part"));
  BOOST_TEST(!bench.exists("~task/0"));
  complete(bench, "~task/sum");
  BOOST_TEST(!bench.exists("~task/part"));
}

BOOST_AUTO_TEST_CASE(results_are_kept_after_a_restart_until_waiters_have_asked_again) {
  WriteBench before;
  before.connect("a");
  before.put_json("a", "~task/awaited", R"({"title":"t"})");
  complete(before, "~task/awaited");

  WriteBench bench(CoreBench::defaults(), before.stored());
  bench.checks = false;
  bench.connect("a");
  for (std::size_t i = 0; i <= limits::kTasksKept; ++i) {
    const std::string key = "~task/" + std::to_string(i);
    bench.put_json("a", key, R"({"title":"t"})");
    complete(bench, key);
  }
  BOOST_TEST(bench.exists("~task/awaited"));
  bench.wait_with(10'000, {"a"});
  bench.put_json("a", "~task/last", R"({"title":"t"})");
  complete(bench, "~task/last");
  BOOST_TEST(!bench.exists("~task/awaited"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
