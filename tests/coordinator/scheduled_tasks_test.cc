#include <algorithm>
#include <string>

#include <boost/test/unit_test.hpp>

#include "coordinator/gauges.h"
#include "tests/coordinator/task_bench.h"

namespace waggle::scheduled_tasks_test {
namespace {

// The bench starts at 00:16:40.
constexpr const char* kFirst = "poll-19700101T001641.000Z";
constexpr const char* kSecond = "poll-19700101T001642.000Z";
constexpr const char* kThird = "poll-19700101T001643.000Z";

CoordinatorOptions every_second(bool overlap) {
  CoordinatorOptions options = CoreBench::defaults();
  options.tasks_max = 2;
  options.schedules = {
      {RoundOptions(), "poll", SwarmId("s"), {}, 1'000, "", "UTC", R"({"title":"t"})", overlap}};
  return options;
}

std::string outcome_after_a_second(TaskBench& bench) {
  bench.pass(1'000);
  bench.close();  // a group adds only one of the missed tasks
  return bench.core.gauges().schedules.at(0).last_outcome;
}

Outcome define(TaskBench& bench, std::int64_t every_millis) {
  return bench.put_json(
      "a", "~task/schedule/poll",
      fmt::format(
          R"({{"state":"added","schedule":{{"every":{},"overlap":true,"task":{{"title":"t"}}}}}})",
          every_millis));
}

Outcome remove_poll(TaskBench& bench) {
  return bench.write("a", {Key("~task/schedule/poll"), {}, DeleteOp{}, {}});
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_schedule_adds_no_task_while_its_previous_one_is_open) {
  TaskBench bench(every_second(false));
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(outcome_after_a_second(bench) == "skipped");
  bench.kill(kFirst);
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(!bench.starts(kSecond));
  BOOST_TEST(bench.starts(kThird));
}

BOOST_AUTO_TEST_CASE(a_refused_recurring_task_is_shown_and_added_later) {
  TaskBench bench(every_second(true));
  bench.feed(SpaceChanged{false, "the disk is full"});
  BOOST_TEST(outcome_after_a_second(bench) == "refused");
  bench.feed(SpaceChanged{});
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(outcome_after_a_second(bench) == "refused");  // the queue is full
  bench.complete(kFirst);
  bench.complete(kSecond);
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(bench.starts(kThird));
}

BOOST_AUTO_TEST_CASE(any_writer_changes_and_cancels_a_recurring_task) {
  TaskBench bench(every_second(false));
  bench.pass(1'000);
  const std::string change = R"({"state":"open","priority":5})";
  BOOST_TEST(bench.put_json("b", TaskBench::key(kFirst), change).changed);
  BOOST_TEST(bench.cancel(kFirst).changed);
  BOOST_TEST(outcome_after_a_second(bench) == "added");
}

BOOST_AUTO_TEST_CASE(a_recurring_task_is_stored_with_its_progress) {
  CoordinatorOptions options = every_second(false);
  options.schedules[0].task = R"({"title":"t","group":"g","rate":"1/s"})";
  TaskBench bench(options);
  bench.wait(1'000);
  BOOST_TEST(bench.rows<StoreRow>().at(0)->schedules.at(0).runs == 1U);
}

BOOST_AUTO_TEST_CASE(a_schedule_is_stalled_while_it_skips_for_a_task_that_is_an_hour_old) {
  TaskBench bench(every_second(false));
  const auto is_stalled = [&] { return bench.core.gauges().schedules.at(0).stalled; };
  bench.pass(3'000);
  BOOST_TEST(!is_stalled());
  bench.now.wall_millis += 3'600'000;
  bench.pass(1'000);
  BOOST_TEST(is_stalled());
  bench.cancel(kFirst);
  BOOST_TEST(!is_stalled());
}

BOOST_AUTO_TEST_CASE(a_paused_schedule_makes_up_for_nothing_and_keeps_its_rhythm) {
  const std::string added =
      R"({"state":"added","schedule":{"every":1000,"overlap":true,"task":{"title":"t"}}})";
  for (const bool configured : {false, true}) {
    TaskBench bench(configured ? every_second(true) : CoreBench::defaults());
    const auto write = [&](const std::string& json) {
      return bench.put_json("a", "~task/schedule/poll", json);
    };
    BOOST_TEST((write(added).code == (configured ? Code::kConflict : Code::kCommitted)));
    BOOST_TEST(write(kPauseReport).changed);
    bench.pass(2'000);
    bench.wait(500);
    BOOST_TEST(write(kResumeReport).changed);
    BOOST_TEST(bench.core.gauges().schedules.at(0).runs == 0U);
    bench.wait(500);
    BOOST_TEST((!bench.starts(kFirst) && !bench.starts(kSecond) && bench.starts(kThird)));
    BOOST_TEST(write(R"({"state":"run"})").text.contains("'poll-run0"));
    BOOST_TEST(bench.core.gauges().schedules.at(0).runs == 2U);
    const Outcome removed = bench.write("a", {Key("~task/schedule/poll"), {}, DeleteOp{}, {}});
    BOOST_TEST(removed.changed == !configured);
    BOOST_TEST(bench.core.gauges().schedules.size() == (configured ? 1U : 0U));
  }
}

BOOST_AUTO_TEST_CASE(an_added_schedule_is_stored_with_its_task_and_the_configuration_hides_it) {
  TaskBench bench;
  bench.put_json("a", "~task/schedule/poll",
                 R"({"state":"added","schedule":{"every":1000,"task":{"title":"added"}}})");
  bench.wait(1'000);
  CoordinatorState state = bench.stored();
  for (const AuxRow* row : bench.rows<AuxRow>()) state.aux.push_back(*row);
  const std::vector<ScheduleInfo> continued =
      TaskBench(CoreBench::defaults(), state).core.gauges().schedules;
  BOOST_TEST((continued.at(0).runs == 1U && continued.at(0).next_wall_millis == 1'002'000));
  const std::vector<ScheduleInfo> hidden =
      TaskBench(every_second(false), state).core.gauges().schedules;
  BOOST_TEST((hidden.size() == 1U && hidden.at(0).task_title == "t"));
}

BOOST_AUTO_TEST_CASE(a_new_interval_counts_from_the_last_due_time_and_is_due_once_if_it_passed) {
  TaskBench bench;
  define(bench, 10'000);
  bench.pass(3'000);
  BOOST_TEST(define(bench, 20'000).changed);
  BOOST_TEST(bench.core.gauges().schedules.at(0).next_wall_millis == 1'020'000);
  BOOST_TEST(define(bench, 1'000).changed);
  bench.wait(500);
  BOOST_TEST((!bench.starts(kFirst) && !bench.starts(kSecond) && bench.starts(kThird)));
}

BOOST_AUTO_TEST_CASE(a_change_keeps_a_due_time_whose_task_was_refused) {
  CoordinatorOptions options = CoreBench::defaults();
  options.tasks_max = 1;
  TaskBench bench(options);
  bench.add("other");
  define(bench, 1'000);
  BOOST_TEST(outcome_after_a_second(bench) == "refused");
  BOOST_TEST(define(bench, 3'600'000).changed);
  bench.complete("other");
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(bench.starts(kFirst));
}

BOOST_AUTO_TEST_CASE(a_schedule_that_was_changed_while_paused_continues_with_its_new_interval) {
  TaskBench bench;
  define(bench, 1'000);
  BOOST_TEST(bench.put_json("a", "~task/schedule/poll", kPauseReport).changed);
  bench.wait(1'500);
  define(bench, 2'000);
  BOOST_TEST(bench.put_json("a", "~task/schedule/poll", kResumeReport).changed);
  for (int i = 0; i < 4; ++i) bench.wait(500);
  BOOST_TEST(bench.core.gauges().schedules.at(0).runs == 1U);
  BOOST_TEST(bench.starts(kThird));
}

BOOST_AUTO_TEST_CASE(a_stored_due_time_that_the_clock_never_showed_is_discarded) {
  TaskBench before;
  define(before, 1'000);
  before.wait(1'000);
  const auto restarted_with = [&](std::int64_t due_time, std::uint64_t latest_commit) {
    CoordinatorState state = before.stored();
    state.swarms.at(0).floor_hlc = Hlc::of(latest_commit, 0);
    std::string& progress = state.aux.emplace_back(*before.rows<AuxRow>().at(0)).value;
    ByteReader in("progress", progress);
    ByteWriter out;
    for (int field = 0; field < 2; ++field) {  // the due time in UTC and in the schedule's zone
      std::ignore = in.signed_number();
      out.signed_number(due_time);
    }
    out.raw(in.take(in.remaining()));
    progress = out.take();
    TaskBench bench(CoreBench::defaults(), state);
    bench.pass(2'000);
    return bench.core.gauges().schedules.at(0);
  };
  for (const std::int64_t damaged : {1'100'000L, 1L << 47, 1L << 62, INT64_MAX}) {
    const ScheduleInfo info = restarted_with(damaged, 0);
    BOOST_TEST((info.runs == 2U && info.next_wall_millis == 1'003'000), damaged);
  }
  BOOST_TEST(restarted_with(1'100'000, 1'100'000).last_outcome == "suspended");
}

BOOST_AUTO_TEST_CASE(a_removal_cancels_the_waiting_tasks_and_names_the_others) {
  TaskBench bench;
  define(bench, 1'000);
  for (int i = 0; i < 3; ++i) BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(bench.starts(kFirst));
  bench.add("next", fmt::format(R"(,"after":["{}"])", kSecond));
  BOOST_TEST(remove_poll(bench).text ==
             fmt::format("cancelled its waiting tasks: '{}'; still open: '{}', '{}'", kThird,
                         kFirst, kSecond));
  BOOST_TEST((bench.task(kThird).state == TaskState::kCancelled));
}

BOOST_AUTO_TEST_CASE(removing_a_hidden_schedule_does_not_resume_the_configured_one) {
  TaskBench before;
  define(before, 5'000);
  TaskBench bench(every_second(false), before.stored());
  BOOST_TEST(bench.put_json("a", "~task/schedule/poll", kPauseReport).changed);
  BOOST_TEST(remove_poll(bench).changed);
  BOOST_TEST(bench.core.gauges().schedules.at(0).paused);
}

BOOST_AUTO_TEST_CASE(a_schedule_is_suspended_while_the_clock_is_far_behind) {
  TaskBench bench(every_second(true));
  bench.pass(1'000);
  bench.now.wall_millis -= 62'000;
  BOOST_TEST(outcome_after_a_second(bench) == "suspended");
  BOOST_TEST(outcome_after_a_second(bench) == "added");
  BOOST_TEST(!bench.starts(kSecond));
}

}  // namespace waggle::scheduled_tasks_test
