// Tasks as a user of the library sees them.

#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <waggle/schedules.h>
#include <waggle/tasks.h>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;
using std::chrono::milliseconds;

BOOST_AUTO_TEST_CASE(a_dead_task_is_found_by_its_output_and_lets_an_always_task_run) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  take(board.add({.title = "Upload", .id = "z"}));
  take(board.add({.title = "clean up", .after = {"z"}, .id = "a", .always = true}));
  take(board.run_next([](const HeldTask&, const std::stop_token&) {
    return std::unexpected(WorkFailure{"broken", false, "no space left"});
  }));
  BOOST_TEST(take(board.claim()).outcomes.at("z").why == "broken");
  const auto found = [&](const TaskSelection& selection) {
    std::string ids;
    for (const TaskView& view : take(board.find(selection))) ids += view.id;
    return ids;
  };
  BOOST_TEST(found({.title = "up", .by = "ada"}) == "za");
  BOOST_TEST(found({.why = "no space"}) == "z");
  BOOST_TEST(found({.stage = TaskStage::kOpen}) == "a");
  BOOST_TEST(found({.stage = TaskStage::kDead, .ids = "a*"}).empty());
}

BOOST_AUTO_TEST_CASE(a_failure_masks_the_secrets_of_the_environment) {
  setenv("MODEL_API_KEY", "sk-4f9c2b7e", 1);
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  take(board.add({.title = "call", .id = "z"}));
  take(board.run_next([](const HeldTask&, const std::stop_token&) {
    return std::unexpected(WorkFailure{"401 for sk-4f9c2b7e", false, "key=sk-4f9c2b7e"});
  }));
  const std::string stored = take(hive->get_state("bees", "~task/z")).bytes;
  BOOST_TEST((stored.contains("401 for ***") && !stored.contains("sk-4f9c2b7e")), stored);
}

BOOST_AUTO_TEST_CASE(a_schedule_adds_its_task_under_an_id_of_its_own) {
  SynchronizerConfig config;
  config.schedules = {{.name = "poll",
                       .swarm = "feeds",
                       .every = milliseconds(50),
                       .task = TaskDraft{.title = "fetch", .body_json = "[1]"}}};
  const auto hive = serve(config);
  AgentConfig worker = member(*hive, "ada");
  worker.swarm = "feeds";
  const auto ada = join(worker);
  const HeldTask held = take(TaskBoard(*ada).claim({.wait = kPatience}));
  BOOST_TEST((held.id.starts_with("poll-") && held.title == "fetch" && held.body_json == "[1]"));
  config.schedules[0].task = TaskDraft{.title = "fetch", .id = "mine"};
  BOOST_TEST(!StateSynchronizer::open(config).has_value());
}

BOOST_AUTO_TEST_CASE(a_schedule_and_its_group_are_changed_while_the_swarm_runs) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  ScheduleBoard schedules(*ada);
  BOOST_TEST(schedules
                 .add({.name = "ask",
                       .cron = "@yearly",
                       .task = TaskDraft{.title = "ask", .retries = 0, .group = "api"}})
                 .has_value());
  BOOST_TEST((schedules.pause("ask") && schedules.resume("ask") && schedules.run("ask")));
  BOOST_TEST((schedules.run("ask").error().code == StatusCode::kConflict));
  BOOST_TEST(board.limit("api", {.rates = {"60/m"}, .concurrency = 4}).has_value());
  const TaskOutcome outcome = take(board.run_next([](const HeldTask&, const std::stop_token&) {
    return std::unexpected(WorkFailure{
        .why = "429", .throttled = true, .retry_after = take(parse_retry_after("600"))});
  }));
  BOOST_TEST(name_of(outcome) == "throttled");
  const TaskGroupView group = take(board.groups()).at("api");
  BOOST_TEST((group.throttled && group.concurrency == 4U && group.rates.at(0) == "60/m"));
  BOOST_TEST(board.claim().error().text.contains("is throttled"));
  BOOST_TEST((board.resume("api") && board.pause_for("api", milliseconds(50))));
  BOOST_TEST(take(board.claim({.wait = kPatience})).attempt == 1U);
  BOOST_TEST(take(schedules.remove("ask")).starts_with("still open: 'ask-run"));
  BOOST_TEST(!schedules.remove("ask").has_value());
}

BOOST_AUTO_TEST_CASE(a_task_is_added_claimed_and_done_with_its_effect) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  TaskBoard adds(*ada);
  TaskBoard works(*bob);
  BOOST_TEST((works.claim().error().code == StatusCode::kNotFound));
  const std::string first = take(adds.add({.title = "fetch", .body_json = R"({"url":"x"})"}));
  const std::string second =
      take(adds.add({.title = "count", .needs = {"math"}, .after = {first}}));
  const HeldTask held = take(works.claim({.can = {"math"}}));
  BOOST_TEST((held.id == first && held.title == "fetch" && held.body_json == R"({"url":"x"})"));
  BOOST_TEST((works.claim({.can = {"math"}}).error().code == StatusCode::kNotFound));
  BOOST_TEST(works.done(first, {.result_json = "7", .writes = {{"fetched", "1"}}}).has_value());
  BOOST_TEST((works.claim().error().code == StatusCode::kNotFound));  // it can't do it
  const HeldTask next = take(works.claim({.can = {"math"}, .wait = kPatience}));
  BOOST_TEST(next.id == second);
  BOOST_REQUIRE(eventually([&] { return adds.task(second)->holder == "bob"; }));
  BOOST_TEST(works.fail(second, "a slip", false).has_value());
  BOOST_REQUIRE(eventually([&] { return adds.task(second)->stage == TaskStage::kDead; }));
  const TaskView dead = take(adds.task(second));
  BOOST_TEST((dead.attempts == 1u && dead.last_failure == "a slip" && dead.holder.empty()));
  BOOST_TEST((take(adds.task(first)).result_json == "7" && take(adds.tasks()).size() == 2u));
  BOOST_TEST(take(ada->get("fetched")).bytes == "1");
  BOOST_TEST(adds.retry(second).has_value());
  BOOST_TEST((works.cancel(second).error().code == StatusCode::kDenied));
  BOOST_TEST(adds.cancel(second).has_value());
  BOOST_TEST((works.done(first).error().code == StatusCode::kDenied));
  BOOST_TEST((adds.task("none").error().code == StatusCode::kNotFound));
  BOOST_TEST((adds.add({.title = "t", .priority = 5'000}).error().code == StatusCode::kRejected));
  BOOST_TEST((adds.add({.title = "t", .id = first}).error().code == StatusCode::kConflict));
}

BOOST_AUTO_TEST_CASE(what_was_given_back_or_left_goes_on_where_it_was) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  auto bob = join(member(*hive, "bob"));
  TaskBoard adds(*ada);
  const std::string id = take(adds.add({.title = "dig"}));
  {
    TaskBoard works(*bob);
    BOOST_TEST(take(works.claim()).id == id);
    BOOST_TEST(works.give_back(id, "one metre").has_value());
    BOOST_TEST(take(works.claim()).checkpoint.value_or("-") == "one metre");
    BOOST_TEST(works.checkpoint(id, "two metres").has_value());
    BOOST_TEST(bob->leave().has_value());
  }
  const HeldTask again = take(adds.claim({.wait = kPatience}));
  BOOST_TEST((again.id == id && again.checkpoint.value_or("-") == "two metres"));
  BOOST_TEST(again.attempts == 0u);
  BOOST_TEST(adds.done(id).has_value());
}

// Who is told that a claim is lost, and who is not: a task that was done ends its claim silently.
BOOST_AUTO_TEST_CASE(the_end_of_a_task_is_no_loss_and_a_cancelled_one_is) {
  const auto hive = serve();
  std::mutex mutex;
  std::vector<std::string> lost;
  AgentEvents events;
  events.on_claim_lost = [&](const LostClaim& claim) {
    const std::lock_guard lock(mutex);
    lost.push_back(claim.pattern);
  };
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"), events);
  TaskBoard adds(*ada);
  TaskBoard works(*bob);
  const std::string done = take(adds.add({.title = "one"}));
  BOOST_TEST(take(works.claim()).id == done);
  BOOST_TEST(works.done(done).has_value());
  const std::string failed = take(adds.add({.title = "two", .retries = 0}));
  BOOST_TEST(take(works.claim()).id == failed);
  BOOST_TEST(works.fail(failed, "").has_value());
  const std::string cancelled = take(adds.add({.title = "three"}));
  BOOST_TEST(take(works.claim()).id == cancelled);
  BOOST_TEST(adds.cancel(cancelled).has_value());
  BOOST_REQUIRE(eventually([&] {
    const std::lock_guard lock(mutex);
    return !lost.empty();
  }));
  const std::lock_guard lock(mutex);
  BOOST_TEST((lost == std::vector<std::string>{"~task/" + cancelled}));
}

// Many workers, each task once.
BOOST_AUTO_TEST_CASE(each_task_is_done_once_by_many_workers) {
  constexpr int kTasks = 60;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard adds(*ada);
  std::vector<std::unique_ptr<SwarmAgent>> team;
  for (const char* name : {"b", "c", "d", "e"}) team.push_back(join(member(*hive, name)));
  std::vector<std::thread> threads;
  for (const auto& one : team)
    threads.emplace_back([&one] {
      TaskBoard works(*one);
      while (auto task = works.claim({.wait = std::chrono::seconds(5)})) {
        if (task->attempts == 0 && task->body_json == "1") {
          (void)works.fail(task->id, "the first time it fails");
        } else {
          (void)works.done(
              task->id, {.writes = {{"done/" + task->id, one->id(), false, 0}}});  // not yet there
        }
      }
    });
  for (int n = 0; n < kTasks; ++n)
    (void)take(
        adds.add({.title = "t", .body_json = n % 5 == 0 ? "1" : "0", .backoff = milliseconds(10)}));
  for (std::thread& thread : threads) thread.join();
  BOOST_REQUIRE(eventually([&] { return take(ada->list("done/*")).items.size() == kTasks; }));
  for (const TaskView& task : take(adds.tasks())) BOOST_TEST((task.stage == TaskStage::kDone));
}

BOOST_AUTO_TEST_CASE(a_board_limits_and_pauses_a_group_and_changes_its_tasks) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  for (const char* id : {"t:1", "t:2"})
    take(board.add({.title = "t", .id = id, .group = "g", .rate = "1/hour"}));
  BOOST_TEST(board.pause("g").has_value());
  BOOST_TEST(!board.claim().has_value());
  const TaskGroupView group = take(board.groups()).at("g");
  BOOST_TEST((group.paused && group.concurrency == 0 && group.rates.at(0) == "1/h"));
  BOOST_TEST(board.change("t:2", {.priority = 1}).has_value());
  BOOST_TEST(board.resume("g").has_value());
  BOOST_TEST(take(board.claim()).id == "t:2");
  BOOST_TEST(take(board.groups()).at("g").throttled);
  BOOST_TEST((board.claim().error().code == StatusCode::kOverloaded));
  BOOST_TEST((board.claim({.wait = milliseconds(50)}).error().code == StatusCode::kOverloaded));
}

BOOST_AUTO_TEST_CASE(an_interrupt_ends_the_wait_of_a_worker_and_its_loop) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  const TaskWork work = [](const HeldTask&, const std::stop_token&) { return TaskEnd{}; };
  const std::string first = take(board.add({.title = "first"}));
  std::jthread worker([&](const std::stop_token& stop) {
    while (board.run_next(work, {.wait = std::chrono::hours(1)}, stop)) {
    }
  });
  BOOST_TEST(board.wait({first}, kPatience).has_value());
  const std::stop_token stop = worker.get_stop_token();
  worker.request_stop();
  worker.join();
  const std::string second = take(board.add({.title = "second"}));
  BOOST_TEST((board.run_next(work, {}, stop).error().code == StatusCode::kTimeout));
  BOOST_TEST(take(board.claim({.wait = kPatience})).id == second);
}
