#include "coordinator/schedules/scheduler.h"

#include <boost/test/unit_test.hpp>

#include "coordinator/schedules/schedule_document.h"

namespace waggle::scheduler_test {

BOOST_AUTO_TEST_CASE(a_schedule_skips_the_start_times_that_pass_during_a_run) {
  Scheduler scheduler({{RoundOptions(), "jobs", SwarmId("s"), {Key("*")}, 100}});
  BOOST_TEST(scheduler.start_due(Instant{0}, 1000).empty());
  BOOST_TEST(scheduler.start_due(Instant{99}, 1099).empty());
  BOOST_TEST(scheduler.start_due(Instant{100}, 1100).size() == 1U);
  BOOST_TEST(scheduler.start_due(Instant{300}, 1300).empty());
  BOOST_TEST((scheduler.next_wake() == Instant::never()));

  SyncReport report;
  report.outcome = RoundOutcome::kTimeout;
  scheduler.finish(0, report, Instant{350}, 1350);
  BOOST_TEST((scheduler.next_wake() == Instant{400}));
  const ScheduleInfo info = scheduler.status(Instant{360}, 1360).at(0);
  BOOST_TEST(info.runs == 1U);
  BOOST_TEST(info.last_outcome == "timeout");
  BOOST_TEST(info.next_wall_millis == 1400);
}

namespace {

Schedule every_minute() {
  return {RoundOptions(), "jobs", SwarmId("s"), {Key("*")}, 60'000};
}

// A schedule that began at wall time 0 and timed out at 61 s.
std::vector<StoredSchedule> stored_after_one_run() {
  Scheduler scheduler({every_minute()});
  BOOST_TEST(scheduler.start_due(Instant{5}, 0).empty());
  BOOST_TEST(scheduler.take_changes(Instant{5}, 0).has_value());
  BOOST_TEST(scheduler.start_due(Instant{60'005}, 60'000).size() == 1U);
  BOOST_TEST(!scheduler.take_changes(Instant{60'005}, 60'000));
  SyncReport report;
  report.outcome = RoundOutcome::kTimeout;
  report.text = "nobody answered";
  scheduler.finish(0, report, Instant{61'005}, 61'000);
  return scheduler.take_changes(Instant{61'005}, 61'000).value();
}

ScheduleInfo status_after_restart(const Schedule& schedule, std::int64_t wall_millis) {
  Scheduler scheduler({schedule}, stored_after_one_run());
  BOOST_TEST(scheduler.start_due(Instant{0}, wall_millis).empty());
  return scheduler.status(Instant{0}, wall_millis).at(0);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_schedule_keeps_its_rhythm_and_result_across_a_restart) {
  const ScheduleInfo info = status_after_restart(every_minute(), 100'000);
  BOOST_TEST(info.next_wall_millis == 120'000);
  BOOST_TEST(info.runs == 1U);
  BOOST_TEST(info.last_wall_millis == 61'000);
  BOOST_TEST(info.last_outcome == "timeout");
  BOOST_TEST(info.last_text == "nobody answered");
}

BOOST_AUTO_TEST_CASE(missed_runs_happen_once_and_at_once) {
  Scheduler first({every_minute()}, stored_after_one_run());
  BOOST_TEST(first.start_due(Instant{0}, 609'000).size() == 1U);
  // A second restart does not lose the interrupted run.
  Scheduler scheduler({every_minute()}, first.take_changes(Instant{0}, 609'000).value());
  BOOST_TEST(scheduler.start_due(Instant{0}, 610'000).size() == 1U);
  scheduler.finish(0, {}, Instant{3'000}, 613'000);
  BOOST_TEST(scheduler.status(Instant{3'000}, 613'000).at(0).next_wall_millis == 660'000);
}

BOOST_AUTO_TEST_CASE(a_run_that_was_missed_while_the_machine_slept_happens_once) {
  Scheduler scheduler({every_minute()});
  BOOST_TEST(scheduler.start_due(Instant{0}, 0).empty());
  BOOST_TEST(scheduler.start_due(Instant{1'000}, 610'000).size() == 1U);
  scheduler.finish(0, {}, Instant{4'000}, 613'000);
  BOOST_TEST(scheduler.status(Instant{4'000}, 613'000).at(0).next_wall_millis == 660'000);
}

BOOST_AUTO_TEST_CASE(a_restarted_schedule_follows_its_new_settings_and_a_clock_set_back) {
  Schedule schedule = every_minute();
  BOOST_TEST(status_after_restart(schedule, 1'000).next_wall_millis == 61'000);
  schedule.every_millis = 90'000;
  BOOST_TEST(status_after_restart(schedule, 100'000).next_wall_millis == 150'000);
  schedule.swarm = SwarmId("other");
  BOOST_TEST(status_after_restart(schedule, 100'000).runs == 0U);
}

BOOST_AUTO_TEST_CASE(a_cron_round_runs_once_although_the_clock_is_set_back) {
  Scheduler scheduler({{RoundOptions(), "jobs", SwarmId("s"), {Key("*")}, 0, "* * * * *"}});
  BOOST_TEST(scheduler.start_due(Instant{0}, 50'000).empty());
  BOOST_TEST(scheduler.start_due(Instant{10'000}, 60'000).size() == 1U);
  BOOST_TEST(scheduler.status(Instant{10'000}, 60'000).at(0).next_wall_millis == 120'000);
  scheduler.finish(0, {}, Instant{11'000}, 59'000);
  BOOST_TEST(scheduler.start_due(Instant{12'000}, 60'000).empty());
  BOOST_TEST(scheduler.next_wake().millis == 72'000);
}

namespace {

// Starts a scheduler from `stored`, and returns the ids of the tasks that it adds at once.
std::vector<std::string> added_at_start(const Schedule& schedule,
                                        std::vector<StoredSchedule>& stored,
                                        std::int64_t wall_millis) {
  Scheduler scheduler({schedule}, stored);
  std::vector<std::string> ids;
  do {
    for (const Scheduler::DueTask& due : scheduler.due_tasks(Instant{0}, wall_millis)) {
      ids.push_back(due.id);
      scheduler.finish_task(0, kTaskAdded, {}, Instant{0}, wall_millis);
    }
    BOOST_TEST(scheduler.start_due(Instant{0}, wall_millis).empty());
  } while (scheduler.next_wake() == Instant{0});
  stored = scheduler.take_changes(Instant{0}, wall_millis).value();
  return ids;
}

}  // namespace

BOOST_AUTO_TEST_CASE(missed_tasks_are_added_once_across_restarts_and_clock_changes) {
  for (const bool cron : {false, true}) {
    Schedule schedule{RoundOptions(),         "jobs", SwarmId("s"), {}, cron ? 0 : 60'000,
                      cron ? "* * * * *" : ""};
    schedule.task = R"({"title":"t"})";
    std::vector<StoredSchedule> stored;
    BOOST_TEST(added_at_start(schedule, stored, 0).empty());
    BOOST_TEST(added_at_start(schedule, stored, 190'000).at(0) == "jobs-19700101T000300.000Z");
    schedule.overlap = true;
    for (const std::int64_t wall_millis : {190'000, 10'000, 180'000})
      BOOST_TEST(added_at_start(schedule, stored, wall_millis).empty());
    BOOST_TEST(added_at_start(schedule, stored, 360'000).size() == 3U);
    const std::vector<std::string> ids = added_at_start(schedule, stored, 1'893'456'000'000);
    BOOST_TEST(ids.size() == 1'000U);
    BOOST_TEST(ids.back() == "jobs-20300101T000000.000Z");
    schedule.cron.clear();
    schedule.every_millis = 1'000;
    // A new interval that has passed is due once.
    BOOST_TEST(added_at_start(schedule, stored, 1'893'456'050'000) ==
               std::vector<std::string>{"jobs-20300101T000050.000Z"});
  }
}

BOOST_AUTO_TEST_CASE(a_node_with_other_zone_rules_does_not_serve_a_due_time_again) {
  constexpr std::int64_t kHour = 3'600'000;
  Schedule schedule{RoundOptions(), "jobs", SwarmId("s"), {}, 0, "0 9 * * *", "Etc/GMT+7"};
  schedule.task = R"({"title":"t"})";
  std::vector<StoredSchedule> stored;
  BOOST_TEST(added_at_start(schedule, stored, 0).empty());
  BOOST_TEST(added_at_start(schedule, stored, 16 * kHour).size() == 1U);
  // The next owner believes that the same zone is an hour further west.
  schedule.time_zone = "Etc/GMT+8";
  stored[0].rhythm.replace(stored[0].rhythm.find("+7"), 2, "+8");
  for (const std::int64_t hours : {16, 17, 40})
    BOOST_TEST(added_at_start(schedule, stored, hours * kHour).empty());
  BOOST_TEST(added_at_start(schedule, stored, 41 * kHour).size() == 1U);
}

BOOST_AUTO_TEST_CASE(rounds_that_are_due_together_wait_for_room) {
  std::vector<Schedule> all(66, every_minute());
  all.back().priority = Priority::kHigh;
  Scheduler scheduler(all);
  BOOST_TEST(scheduler.start_due(Instant{0}, 0).empty());
  const std::vector<std::size_t> started = scheduler.start_due(Instant{60'000}, 60'000);
  BOOST_TEST(started.size() == 64U);
  BOOST_TEST(started.front() == 65U);
  BOOST_TEST((scheduler.next_wake() == Instant::never()));
  scheduler.finish(0, {}, Instant{60'001}, 60'001);
  BOOST_TEST(scheduler.start_due(Instant{120'000}, 120'000) == std::vector<std::size_t>{63});
}

BOOST_AUTO_TEST_CASE(a_round_by_hand_leaves_the_rhythm_alone_and_survives_a_restart_until_it_ran) {
  const ScheduleRecords requested{{"jobs", {.paused = false, .request = Revision(7)}}};
  std::vector<StoredSchedule> stored = stored_after_one_run();
  for (const int start : {0, 1, 2}) {
    Scheduler scheduler({every_minute()}, stored);
    scheduler.apply(SwarmId("s"), requested, Instant{0}, 70'000);
    BOOST_TEST(scheduler.start_due(Instant{0}, 70'000).size() == (start < 2 ? 1U : 0U));
    if (start == 1) scheduler.finish(0, {}, Instant{0}, 70'000);
    BOOST_TEST(scheduler.status(Instant{0}, 70'000).at(0).next_wall_millis == 120'000);
    stored = scheduler.take_changes(Instant{0}, 70'000).value();
  }
  BOOST_TEST(stored.at(0).runs == 2U);
}

BOOST_AUTO_TEST_CASE(a_schedule_can_turn_to_tasks_while_its_round_by_hand_is_open) {
  Scheduler scheduler({});
  Schedule schedule = every_minute();
  ScheduleRecords records{{"jobs", {std::make_shared<const Schedule>(schedule)}}};
  for (const int request : {1, 2}) {
    records["jobs"].request = Revision(request);
    scheduler.apply(SwarmId("s"), records, Instant{0}, 0);
    BOOST_TEST(scheduler.start_due(Instant{0}, 0).size() == (request == 1 ? 1U : 0U));
    schedule.task = R"({"title":"t"})";
    records["jobs"].schedule = std::make_shared<const Schedule>(schedule);
    scheduler.apply(SwarmId("s"), records, Instant{0}, 0);
  }
  scheduler.finish(0, {}, Instant{1}, 1);
  BOOST_TEST(scheduler.due_tasks(Instant{1}, 1).empty());
  BOOST_TEST(scheduler.status(Instant{1}, 1).at(0).runs == 2U);
}

BOOST_AUTO_TEST_CASE(a_zone_inside_a_cron_expression_is_taken_or_gets_advice) {
  Schedule schedule{RoundOptions(), "jobs", SwarmId("s"), {Key("*")}};
  for (const char* cron : {"CRON_TZ=Asia/Tokyo 0 9 * * *", " TZ=Asia/Tokyo\t0 9 * * *"}) {
    schedule.cron = cron;
    const Schedule normal = check_schedule(schedule).value();
    BOOST_TEST(normal.cron + ' ' + normal.time_zone == "0 9 * * * Asia/Tokyo");
  }
  schedule.time_zone = "Europe/Berlin";
  BOOST_TEST(check_schedule(schedule).error().text.contains("different zones"));
  schedule.cron = "0 9 * * * Europe/Berlin";
  BOOST_TEST(check_schedule(schedule).error().text.contains("give the time zone separately"));
}

BOOST_AUTO_TEST_CASE(a_recurring_task_is_checked_with_its_schedule) {
  Schedule schedule = every_minute();
  std::vector<Schedule> all;
  for (const char* task : {"{}", R"({"title":"t","after":["a"]})", R"({"title":"t","x":1})"}) {
    schedule.task = task;
    BOOST_TEST(!add_schedule(schedule, all).has_value(), task);
  }
  schedule.task = R"({"title":"t"})";
  schedule.name.assign(44, 'n');
  BOOST_TEST(!add_schedule(schedule, all).has_value());
  schedule.name.pop_back();
  BOOST_TEST(add_schedule(schedule, all).has_value());
}

}  // namespace waggle::scheduler_test
