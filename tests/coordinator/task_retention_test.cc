// Ended tasks are kept for a time, within a bound in bytes, and for as long as they are needed.

#include <string>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/task_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(task_retention)

CoordinatorOptions keeping(std::int64_t millis) {
  CoordinatorOptions options = CoreBench::defaults();
  options.ended_task_millis = millis;
  return options;
}

BOOST_AUTO_TEST_CASE(an_ended_task_is_kept_for_a_day_and_a_dead_one_for_longer) {
  constexpr std::int64_t kHour = 3'600'000;
  TaskBench bench;
  for (const char* id : {"done", "cancelled", "dead"}) bench.add(id);
  bench.complete("done");
  bench.cancel("cancelled");
  bench.kill("dead");
  bench.now.wall_millis += 23 * kHour;
  bench.pass(2'000);
  BOOST_TEST((bench.exists("~task/done") && bench.exists("~task/cancelled")));
  bench.now.wall_millis += kHour;
  bench.pass(2'000);
  BOOST_TEST((!bench.exists("~task/done") && !bench.exists("~task/cancelled")));
  BOOST_TEST(bench.exists("~task/dead"));
}

BOOST_AUTO_TEST_CASE(ended_tasks_fill_neither_the_state_nor_a_key_quota) {
  CoordinatorOptions options = CoreBench::defaults();
  options.state_bytes_max = 400'000;
  options.limits.keys = 5;
  TaskBench bench(options);
  bench.connect("a");
  bench.checks = false;
  for (int i = 0; i < 400; ++i) {
    bench.add(std::to_string(i), fmt::format(R"(,"body":"{}")", std::string(1'000, 'x')));
    bench.complete(std::to_string(i));
  }
  BOOST_TEST((bench.exists("~task/399") && bench.exists("~task/350")));
  BOOST_TEST(!bench.exists("~task/299"));
  BOOST_TEST(bench.put("a", "k") == "committed");
}

BOOST_AUTO_TEST_CASE(a_task_holds_no_spare_memory_and_leaves_no_version_behind) {
  TaskBench bench(keeping(5'000));
  bench.add("t", fmt::format(R"(,"body":"{}")", std::string(1'000, 'x')));
  bench.complete("t");
  const SwarmState& state = *bench.core.swarm(SwarmId("s"));
  const Key key("~task/t");
  const RecordPtr done = state.find(key);
  const std::string& json = register_in(done.get())->bytes;
  BOOST_TEST(json.capacity() < json.size() + 32);
  bench.pass(20'000);
  BOOST_REQUIRE(!bench.exists(key.value()));
  BOOST_TEST(!state.held_at(key, done->version, *state.find(key)));
}

BOOST_AUTO_TEST_CASE(results_that_are_deleted_early_raise_one_alarm) {
  CoordinatorOptions options = CoreBench::defaults();
  options.ended_task_bytes = 3'500;
  TaskBench bench(options);
  std::size_t alarms = 0;
  for (int i = 0; i < 6; ++i) {
    bench.add(std::to_string(i), fmt::format(R"(,"body":"{}")", std::string(1'000, 'x')));
    bench.complete(std::to_string(i));
    for (const Delivery& delivery : bench.last.deliver)
      if (const auto* alarm = get_if<Alarm>(&delivery))
        alarms += alarm->text.contains("limits.ended_task_bytes") ? 1 : 0;
    BOOST_TEST(alarms == (bench.exists("~task/0") ? 0U : 1U));
  }
  BOOST_TEST(!bench.exists("~task/0"));
}

BOOST_AUTO_TEST_CASE(detached_results_shorten_the_time_of_ended_tasks_only_without_a_disk) {
  for (const Level level : {Level::kDurable, Level::kMemory}) {
    CoordinatorOptions options = CoreBench::defaults();
    options.level = level;
    options.ended_task_bytes = 25'000;
    TaskBench bench(options);
    const std::string text(20'000, 'x');
    for (int i = 0; i < 20; ++i) {
      bench.add(std::to_string(i), fmt::format(R"(,"body":"{}")", text));
      const ClaimResult taken = bench.take("b", TaskBench::key(std::to_string(i)));
      BOOST_TEST(bench.report("b", taken, fmt::format(R"({{"state":"done","result":"{}"}})", text))
                     .changed);
      bench.await_tasks({std::to_string(i)});
    }
    bench.pass(12'000);
    BOOST_TEST(bench.exists("~task/0") == (level == Level::kDurable));
  }
}

BOOST_AUTO_TEST_CASE(only_a_result_that_is_empty_or_was_read_is_deleted_early) {
  CoordinatorOptions options = keeping(60'000);
  options.ended_task_bytes = 1;
  TaskBench before(options);
  for (const std::string id : {"unread", "awaited", "part", "empty"}) {
    before.add(id);
    const std::string json =
        fmt::format(R"({{"state":"done","result":{}}})", id == "empty" ? "null" : "1");
    BOOST_REQUIRE(before.report("b", before.take("b", TaskBench::key(id)), json).changed);
  }
  TaskBench restarted(options, before.stored());
  for (TaskBench* bench : {&before, &restarted}) {
    bench->add("sum", R"(,"after":["part"])");
    bench->pass(12'000);
    BOOST_TEST(!bench->exists("~task/empty"));
    bench->complete("sum");
    bench->await_tasks({"awaited"});
    bench->pass(5'000);
    BOOST_TEST(bench->exists("~task/awaited"));  // the answer may have been lost
    bench->pass(7'000);
    BOOST_TEST((!bench->exists("~task/awaited") && !bench->exists("~task/part")));
    BOOST_TEST(bench->exists("~task/unread"));
    bench->pass(38'000);
    BOOST_TEST(!bench->exists("~task/unread"));
  }
}

BOOST_AUTO_TEST_CASE(a_result_outlives_its_time_until_its_dependent_ends) {
  TaskBench before;
  before.add("part");
  before.complete("part");
  before.add("sum", R"(,"after":["part"])");

  TaskBench bench(keeping(5'000), before.stored());
  bench.pass(20'000);
  BOOST_TEST(bench.exists("~task/part"));
  bench.complete("sum");
  bench.pass(2'000);
  BOOST_TEST((!bench.exists("~task/part") && bench.exists("~task/sum")));
}

BOOST_AUTO_TEST_CASE(results_are_kept_after_a_restart_until_waiters_have_asked_again) {
  TaskBench before;
  before.add("awaited");
  before.complete("awaited");

  TaskBench bench(keeping(1'000), before.stored());
  bench.pass(8'000);
  BOOST_TEST(bench.exists("~task/awaited"));
  bench.pass(4'000);
  BOOST_TEST(!bench.exists("~task/awaited"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
