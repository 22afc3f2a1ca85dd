#include <cstdint>
#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/task_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(task_group_rules)

BOOST_AUTO_TEST_CASE(every_rate_of_a_group_applies) {
  TaskBench bench;
  for (const char* id : {"1", "2"}) bench.add(id, R"(,"group":"g","rate":"1/s")");
  bench.add("3", R"(,"group":"g","rate":"2/10s")");
  bench.complete("1");
  BOOST_TEST(!bench.starts("2"));
  bench.pass(1'000);
  bench.complete("2");
  bench.pass(8'000);
  BOOST_TEST(!bench.starts("3"));
  bench.pass(1'000);
  BOOST_TEST(bench.starts("3"));
}

BOOST_AUTO_TEST_CASE(a_task_keeps_the_slowest_rate_that_its_group_had_when_it_was_added) {
  TaskBench bench;
  bench.add("before", R"(,"group":"g")");
  bench.add("fast", R"(,"group":"g","rate":"5/s")");
  bench.add("planner", R"(,"group":"g","rate":"1/10s")");
  bench.add("step", R"(,"group":"g")");
  BOOST_TEST(bench.task("before").rate.starts == 0U);
  bench.complete("planner");
  bench.pass(9'000);
  BOOST_TEST(!bench.starts("step"));
  bench.pass(1'000);
  BOOST_TEST(bench.starts("step"));
}

BOOST_AUTO_TEST_CASE(set_limits_replace_the_stated_ones_until_they_are_cleared) {
  TaskBench bench;
  const auto limit = [&](const std::string& fields) {
    return bench.put_json("b", "~task/group/g", R"({"state":"limited",)" + fields + "}");
  };
  for (const char* id : {"1", "2", "3", "4"})
    bench.add(id, R"(,"group":"g","rate":"1/h","concurrency":1)");
  BOOST_TEST(bench.starts("1"));
  BOOST_TEST(limit(R"("rates":["9/s"])").changed);
  BOOST_TEST(!bench.starts("2"));
  BOOST_TEST(limit(R"("concurrency":2)").changed);
  BOOST_TEST(!limit(R"("concurrency":2)").changed);
  BOOST_TEST((bench.starts("2") && !bench.starts("3")));
  BOOST_TEST(limit(R"("concurrency":9)").changed);
  TaskBench restarted(CoreBench::defaults(), bench.stored());
  BOOST_TEST(restarted.starts("3"));
  BOOST_TEST(limit(R"("clear":true,"concurrency":9)").changed);
  BOOST_TEST(!bench.starts("3"));
  BOOST_TEST((limit(R"("rates":["1/m","2/60s"])").code == Code::kRejected));
}

BOOST_AUTO_TEST_CASE(a_pause_with_a_time_ends_by_itself_and_leaves_no_record) {
  TaskBench before;
  before.add("t", R"(,"group":"g")");
  BOOST_TEST(before.put_json("a", "~task/group/g", R"({"state":"paused","for_ms":5000})").changed);
  BOOST_TEST(before.put_json("a", "~task/group/g", R"({"state":"paused","for_ms":1})")
                 .text.contains("already waits longer"));
  TaskBench restarted(CoreBench::defaults(), before.stored());
  for (TaskBench* bench : {&before, &restarted}) {
    bench->pass(4'000);
    BOOST_TEST(
        bench->take("c", "~task/t").text.contains("is paused; the next task can start in 1 s"));
    bench->pass(1'000);
    BOOST_TEST(bench->starts("t"));
    bench->pass(1'000);
    BOOST_TEST(!bench->core.swarm(SwarmId("s"))->find(task_group_key("g"))->live());
  }
}

BOOST_AUTO_TEST_CASE(a_throttled_attempt_is_free_and_only_extends_its_groups_wait) {
  TaskBench bench;
  const auto throttle = [&](const ClaimResult& taken, std::int64_t millis) {
    BOOST_REQUIRE(
        bench
            .report(
                "b", taken,
                fmt::format(R"({{"state":"failed","throttled":true,"retry_after_ms":{}}})", millis))
            .changed);
  };
  for (const char* id : {"1", "2", "3"}) bench.add(id, R"(,"group":"g","retries":0)");
  for (const char* id : {"alone", "other"}) bench.add(id, R"(,"retries":0)");
  const ClaimResult first = bench.take("b", "~task/1"), second = bench.take("b", "~task/2");
  throttle(first, 5'000);
  throttle(second, 1'000);
  throttle(bench.take("b", "~task/alone"), 5'000);
  bench.pass(4'000);
  BOOST_TEST((!bench.starts("2") && !bench.starts("3") && !bench.starts("alone") &&
              bench.starts("other")));
  bench.pass(1'000);
  BOOST_TEST((bench.starts("1") && bench.starts("alone")));
  BOOST_TEST(bench.task("1").attempts + bench.task("alone").attempts == 0U);

  // The group waits for an hour at most, and the task for all that it asked.
  throttle(bench.take("b", "~task/2"), 7'200'000);
  BOOST_TEST(bench.take("c", "~task/3").text.contains("can start in 3600 s"));
  BOOST_TEST(bench.put_json("a", "~task/group/g", kResumeReport).changed);
  BOOST_TEST(!bench.starts("2"));
  const ClaimResult last = bench.take("b", "~task/3");
  BOOST_TEST(bench.put_json("a", "~task/group/g", kPauseReport).changed);
  throttle(last, 1'000);
  bench.pass(2'000);
  BOOST_TEST(!bench.starts("3"));
}

BOOST_AUTO_TEST_CASE(repeated_throttling_doubles_the_wait_up_to_a_minute) {
  for (const char* group : {"", R"(,"group":"g")"}) {
    TaskBench bench;
    bench.add("t", group);
    for (const std::int64_t seconds : {1, 2, 4, 8, 16, 32, 60, 60}) {
      const ClaimResult taken = bench.take("b", "~task/t");
      BOOST_REQUIRE(bench.report("b", taken, R"({"state":"failed","throttled":true})").changed);
      bench.pass(1'000 * (seconds - 1));
      BOOST_TEST(!bench.starts("t"));
      bench.pass(1'000);
    }
    BOOST_TEST(bench.task("t").failures.at(0).repeats == 7U);
  }
}

BOOST_AUTO_TEST_CASE(a_changed_rate_counts_the_starts_before_it) {
  for (const std::int64_t idle_millis : {0, 5'000}) {
    TaskBench bench;
    const auto limit = [&](const char* rate) {
      const std::string json = fmt::format(R"({{"state":"limited","rates":["{}"]}})", rate);
      BOOST_REQUIRE(bench.put_json("a", "~task/group/g", json).changed);
    };
    for (const char* id : {"1", "2", "3", "4", "5"}) bench.add(id, R"(,"group":"g")");
    limit("1/s");
    bench.complete("1");
    bench.pass(2'000);
    bench.complete("2");
    bench.pass(idle_millis);
    limit("2/h");
    bench.pass(5'000);
    BOOST_TEST(!bench.starts("3"));
    limit("3/h");
    BOOST_TEST((bench.starts("3") && !bench.starts("4")));
    // The hour's window misses a start, and is then used again.
    limit("1/s");
    bench.pass(1'000);
    bench.complete("4");
    limit("4/h");
    BOOST_TEST(!bench.starts("5"));
  }
}

BOOST_AUTO_TEST_CASE(only_its_owner_changes_a_task_and_only_while_it_waits) {
  TaskBench bench;
  bench.add("t", R"(,"delay_ms":60000)");
  const std::string now = R"({"state":"open","delay_ms":0})";
  BOOST_TEST((bench.put_json("b", "~task/t", now).code == Code::kDenied));
  BOOST_TEST(bench.put_json("a", "~task/t", now).changed);
  BOOST_TEST(bench.starts("t"));
  BOOST_TEST((bench.put_json("a", "~task/t", now).code == Code::kConflict));
}

BOOST_AUTO_TEST_CASE(a_worker_is_told_of_the_group_that_opens_first) {
  TaskBench bench;
  for (const char* id : {"a1", "a2"}) bench.add(id, R"(,"group":"a","rate":"1/h")");
  for (const char* id : {"b1", "b2"}) bench.add(id, R"(,"group":"b","rate":"1/m")");
  for (const char* id : {"a1", "b1"}) bench.complete(id);
  BOOST_TEST(bench.take("c", "~task/*").text.contains("'b' is limited"));
  BOOST_REQUIRE(bench.put_json("a", "~task/group/b", kPauseReport).changed);
  BOOST_TEST(bench.take("c", "~task/*").text.contains("'a' is limited"));
}

BOOST_AUTO_TEST_CASE(setting_the_clock_neither_shortens_nor_lengthens_a_window) {
  for (const std::int64_t jump : {-120'000, 120'000}) {
    TaskBench before;
    for (const char* id : {"1", "2"}) before.add(id, R"(,"group":"g","rate":"1/10s")");
    // The restarted coordinator begins at the time after the jump.
    before.now.wall_millis -= jump;
    BOOST_TEST((before.take("b", "~task/1").code == Code::kCommitted));
    before.now.wall_millis += jump;
    BOOST_TEST(!before.starts("2"));
    CoordinatorState state = before.stored();
    for (const AuxRow* row : before.rows<AuxRow>()) state.aux.push_back(*row);
    TaskBench restarted(CoreBench::defaults(), state);
    for (TaskBench* bench : {&before, &restarted}) {
      bench->pass(9'000);
      BOOST_TEST(!bench->starts("2"));
      bench->pass(1'000);
      BOOST_TEST(bench->starts("2"));
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
